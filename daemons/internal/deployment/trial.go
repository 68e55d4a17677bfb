package deployment

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/config/dburl"
	"github.com/go-cyborg/cyborg/rpc/amqp"
)

// elsewhere says what makes a configuration that of a deployment; nothing does for a trial. An address that cannot be
// read may be anywhere. Sections in which nothing is set do not count: sample-config prints them.
func elsewhere(cfg *config.Config) []string {
	bus, database := named[Bus], named[Database]
	if len(cfg.Files()) == 0 && unset(cfg, bus) && unset(cfg, database) {
		return []string{"no configuration file was found"}
	}
	var why []string
	brokers, err := brokers(cfg)
	why = append(why, remote("message bus", cfg.Origin(bus.Group, bus.Option), brokers, err)...)
	u, err := databaseURL(cfg)
	why = append(why, remote("database", cfg.Origin(database.Group, database.Option), u.Hosts(), err)...)
	for _, section := range []string{"keystone_authtoken", "placement", "nova"} {
		if at, ok := cfg.Section(section); ok && cfg.Filled(section) {
			why = append(why, fmt.Sprintf("[%s] stands at %s", section, at))
		}
	}
	return why
}

// remote says that a part is not on this machine.
func remote(part string, at config.Origin, hosts []string, err error) []string {
	if err != nil {
		return []string{fmt.Sprintf("the address of the %s cannot be read (%s)", part, at)}
	}
	if i := slices.IndexFunc(hosts, func(h string) bool { return !loopback(h) }); i >= 0 {
		return []string{fmt.Sprintf("the %s is on %s (%s)", part, hosts[i], at)}
	}
	return nil
}

// brokers are the hosts of transport_url.
func brokers(cfg *config.Config) ([]string, error) {
	if _, err := cfg.Value("DEFAULT", "transport_url"); err != nil {
		return nil, err
	}
	text := cfg.String("DEFAULT", "transport_url")
	if text == "" {
		return nil, nil // as rabbit://
	}
	u, err := amqp.ParseURL(text)
	var hosts []string
	for _, h := range u.Hosts {
		hosts = append(hosts, h.Name)
	}
	return hosts, err
}

// databaseURL is where [database] leads; without a connection it is a SQLite file.
func databaseURL(cfg *config.Config) (dburl.URL, error) {
	if _, err := cfg.Value("database", "connection"); err != nil {
		return dburl.URL{}, err
	}
	if unset(cfg, named[Database]) {
		return dburl.URL{Backend: "sqlite"}, nil
	}
	u, err := dburl.Parse(cfg.String("database", "connection"), cfg.String("database", "connection_parameters"))
	if err != nil {
		return u, err
	}
	return u.WithOptionFile()
}

// inFile reports whether the database is a SQLite file.
func inFile(cfg *config.Config) bool {
	u, err := databaseURL(cfg)
	return err == nil && u.Backend == "sqlite"
}

// unset reports whether an option says nothing; one whose value is not valid is reported as that.
func unset(cfg *config.Config, n config.Name) bool {
	_, err := cfg.Value(n.Group, n.Option)
	return err == nil && (!cfg.IsSet(n.Group, n.Option) || cfg.String(n.Group, n.Option) == "")
}

// loopback reports whether a host is this machine whatever the name service says; no name is the clients' localhost.
func loopback(host string) bool {
	name := strings.ToLower(strings.TrimSuffix(host, "."))
	if name == "" || name == "localhost" || strings.HasSuffix(name, ".localhost") {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsLoopback()
}
