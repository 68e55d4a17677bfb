package testcloud

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
)

// NovaServer is Nova's record of a server.
type NovaServer struct {
	nova.Server
	Name             string
	Created, Updated time.Time
	VMState          string
	// Evacuation is the newest migration record, if its Status is set.
	Evacuation nova.Evacuation
	// LastAction is the newest instance action, such as "rebuild" or "evacuate".
	LastAction string
	// Unshelves holds the start of each earlier action "unshelve", oldest first.
	Unshelves []time.Time
	// HidesHost omits the host, as Nova does for unprivileged callers and for a cell that is down.
	HidesHost bool
}

// Nova is a fake of the parts of the compute API that Cyborg uses. The zero value has no servers. It is safe for
// concurrent use.
type Nova struct {
	mu      sync.Mutex
	servers []*NovaServer
	byID    map[string]*NovaServer
	bodies  []nova.Body
}

// Update changes a server. It first creates an unknown one, which is active and on no host.
func (n *Nova) Update(id string, change func(*NovaServer)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.byID[id]
	if s == nil {
		s = &NovaServer{Server: nova.Server{ID: id, ProjectID: Project, UserID: user, Status: "ACTIVE"}, Created: time.Now()}
		if n.byID == nil {
			n.byID = map[string]*NovaServer{}
		}
		n.servers, n.byID[id] = append(n.servers, s), s
	}
	s.Updated = time.Now()
	change(s)
}

// MarkDeleted makes Nova list a server as deleted. It changes neither allocations nor ARQs.
func (n *Nova) MarkDeleted(id string) {
	n.Update(id, func(s *NovaServer) {
		if s.Status, s.VMState, s.Task = "DELETED", "deleted", ""; s.Host != "" { // Nova records no action otherwise
			s.LastAction = "delete"
		}
	})
}

// Forget removes all records of a server, as archiving does.
func (n *Nova) Forget(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.byID, id)
	n.servers = slices.DeleteFunc(n.servers, func(s *NovaServer) bool { return s.ID == id })
}

// Notifications returns the event requests received so far.
func (n *Nova) Notifications() []nova.Body {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.bodies)
}

// ServeHTTP implements [http.Handler].
func (n *Nova) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	body := n.answer(r)
	if body == nil {
		w.WriteHeader(http.StatusNotFound)
		body = object{"itemNotFound": object{"code": http.StatusNotFound}}
	}
	if err := json.NewEncoder(w).Encode(body); err != nil {
		panic(http.ErrAbortHandler)
	}
}

type object = map[string]any

// answer returns nil if the resource does not exist.
func (n *Nova) answer(r *http.Request) object {
	path := strings.Split(strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, novaPrefix), "/"), "/")
	switch {
	case path[0] == "os-server-external-events":
		var body nova.Body
		if json.NewDecoder(r.Body).Decode(&body) != nil {
			return nil
		}
		n.bodies = append(n.bodies, body)
		return object{"events": body.Events}
	case path[0] == "os-migrations":
		if s := n.byID[r.URL.Query().Get("instance_uuid")]; s != nil && s.Evacuation.Status != "" {
			return object{"migrations": []nova.Evacuation{s.Evacuation}}
		}
		return object{"migrations": []nova.Evacuation{}}
	case path[0] != "servers" || len(path) < 2:
		return nil
	case path[1] == "detail":
		return n.listServers(r.URL.Query())
	}
	switch s := n.byID[path[1]]; {
	case s == nil:
		return nil
	case len(path) > 2: // the actions of a deleted server remain readable
		actions := []object{{"action": cmp.Or(s.LastAction, "create")}}
		for _, start := range slices.Backward(s.Unshelves) {
			actions = append(actions, object{"action": "unshelve", "start_time": formatTime(start)})
		}
		return object{"instanceActions": actions}
	case s.Status == "DELETED":
		return nil
	default:
		return object{"server": s.view()}
	}
}

// listServers returns one page of servers, newest first.
func (n *Nova) listServers(q url.Values) object {
	since, _ := time.Parse(time.RFC3339, q.Get("changes-since"))
	limit, _ := strconv.Atoi(q.Get("limit"))
	limit = cmp.Or(limit, 1000)
	marker, page := q.Get("marker"), []object{}
	for _, s := range slices.Backward(n.servers) {
		if marker != "" {
			if s.ID == marker {
				marker = ""
			}
			continue
		}
		if (s.Status == "DELETED") != (q.Get("deleted") == "true") || s.Updated.Before(since) ||
			cmp.Or(q.Get("uuid"), s.ID) != s.ID || cmp.Or(q.Get("vm_state"), s.VMState) != s.VMState {
			continue
		}
		if hasName, _ := regexp.MatchString("(?is)"+q.Get("name"), s.Name); !hasName {
			continue
		}
		if page = append(page, s.view()); len(page) == limit {
			return object{"servers": page, "servers_links": []object{{"rel": "next"}}}
		}
	}
	return object{"servers": page}
}

func (s *NovaServer) view() object {
	view := object{
		"id": s.ID, "status": s.Status, "tenant_id": s.ProjectID, "user_id": s.UserID, "created": s.Created.UTC().Format(time.RFC3339),
		"flavor": s.Flavor, "OS-EXT-STS:task_state": nullIfEmpty(s.Task), "OS-SRV-USG:launched_at": formatTime(s.LaunchedAt),
		"OS-EXT-STS:power_state": s.PowerState, "name": s.Name,
	}
	if !s.HidesHost {
		view["OS-EXT-SRV-ATTR:host"], view["OS-EXT-SRV-ATTR:hypervisor_hostname"] = nullIfEmpty(s.Host), nullIfEmpty(s.Node)
	}
	if s.Fault != "" {
		view["fault"] = object{"message": s.Fault}
	}
	if s.VolumeBacked {
		view["image"] = ""
	}
	return view
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func nullIfEmpty(text string) any {
	if text == "" {
		return nil
	}
	return text
}
