package deployment

import "github.com/go-cyborg/cyborg/daemons/internal/config"

// urlOptions names the option that holds the URL of each service, for the services that need only a URL.
var urlOptions = map[Part]config.Name{
	Bus:      {Group: "DEFAULT", Option: "transport_url"},
	Database: {Group: "database", Option: "connection"},
}

// exampleURLs holds the production examples shown in errors.
var exampleURLs = map[Part]string{
	Bus:      "rabbit://USER:PASSWORD@HOST:5672/",
	Database: "mysql+pymysql://USER:PASSWORD@HOST/DATABASE",
}

// embeddedWarnings describes the substitute for each external service in development mode.
var embeddedWarnings = map[Part]string{
	Database:  "development mode: the database is a SQLite file on this host, created if missing",
	Placement: "development mode: Placement is in the memory of this process and is lost on exit",
	Nova:      "development mode: there is no Nova; events are only logged",
	Tokens:    "development mode: no token is required and every caller is an administrator, on loopback addresses only",
}

// missingSectionErrors holds the message for each required section that has no credentials.
var missingSectionErrors = map[Part]string{Placement: noPlacement, Tokens: noTokens}

const (
	noTokens = "[keystone_authtoken] is missing or empty: add the credentials for validating tokens, " + credentials +
		"; or set [api] auth_strategy = noauth, for loopback addresses"
	noPlacement = "[placement] is missing or empty: add the credentials for Placement, " + credentials
	noNova      = "[nova] is missing or empty: Nova gets no bind events, so instances time out waiting for them; add the credentials for Nova, " +
		credentials + ", and restart"
	credentials = "such as auth_type, auth_url, username, password, user_domain_name, project_name and project_domain_name"
)
