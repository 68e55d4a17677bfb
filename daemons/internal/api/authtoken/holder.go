package authtoken

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/go-cyborg/cyborg/rpc"
)

// holder is who has a token, and what it is good for.
type holder struct {
	context rpc.RequestContext // without the token
	expires time.Time
	rules   []rule // of an application credential
	limited bool   // to what the rules allow
}

// description is what Keystone says of a token.
type description struct {
	ExpiresAt time.Time `json:"expires_at"`
	User      named     `json:"user"`
	Project   named     `json:"project"`
	Domain    named     `json:"domain"`
	System    struct {
		All bool `json:"all"`
	} `json:"system"`
	Roles          []named   `json:"roles"`
	IsAdminProject *bool     `json:"is_admin_project"`
	Catalog        []service `json:"catalog"`
	Credential     struct {
		Rules *[]accessRule `json:"access_rules"`
	} `json:"application_credential"`
}

type named struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	Domain struct {
		ID string `json:"id"`
	} `json:"domain"`
}

// holder makes what oslo.context and Cyborg make of a token: an administrator is who has the role admin, in whatever
// scope, and without a word about it every project is the admin project. serviceType is this service in access rules.
func (d *description) holder(serviceType string) *holder {
	h := &holder{expires: d.ExpiresAt, context: rpc.RequestContext{
		User: d.User.ID, UserName: d.User.Name, UserDomain: d.User.Domain.ID,
		ProjectID: d.Project.ID, ProjectName: d.Project.Name, ProjectDomain: d.Project.Domain.ID,
		Domain: d.Domain.ID, IsAdminProject: d.IsAdminProject == nil || *d.IsAdminProject,
	}}
	if d.System.All {
		h.context.SystemScope = "all"
	}
	for _, role := range d.Roles {
		h.context.Roles = append(h.context.Roles, role.Name)
	}
	h.context.IsAdmin = slices.Contains(h.context.Roles, "admin")
	for _, s := range d.Catalog {
		if s.Type == "image" { // the only one that is passed on
			h.context.ServiceCatalog = append(h.context.ServiceCatalog, s.entry())
		}
	}
	if d.Credential.Rules != nil {
		h.limited, h.rules = true, rulesFor(serviceType, *d.Credential.Rules)
	}
	return h
}

// service is an entry of a catalog of Keystone v3.
type service struct {
	Type      string `json:"type"`
	Name      string `json:"name"`
	Endpoints []struct {
		Interface string `json:"interface"`
		Region    string `json:"region"`
		URL       string `json:"url"`
	} `json:"endpoints"`
}

// entry is the service in the form of Keystone v2, which the peers' contexts have: one endpoint for each region, with a
// URL for each interface.
func (s service) entry() json.RawMessage {
	endpoints := []map[string]string{}
	for _, e := range s.Endpoints {
		i := slices.IndexFunc(endpoints, func(known map[string]string) bool { return known["region"] == e.Region })
		if i < 0 {
			i = len(endpoints)
			endpoints = append(endpoints, map[string]string{})
			if e.Region != "" {
				endpoints[i]["region"] = e.Region
			}
		}
		endpoints[i][e.Interface+"URL"] = e.URL
	}
	text, err := json.Marshal(map[string]any{"type": s.Type, "name": s.Name, "endpoints": endpoints})
	if err != nil { // strings can always be written
		return nil
	}
	return text
}
