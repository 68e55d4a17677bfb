package manage

import (
	"context"
	"fmt"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/fleet/names"
)

// newDirectory returns the sources of names that are configured. It sends no request.
func (s *session) newDirectory(ctx context.Context) names.Directory {
	if s.cloud.Placement == nil {
		_ = s.connectPlacement(ctx) // a failure leaves both clients nil
	}
	return names.Directory{Nova: s.cloud.Nova, Projects: s.cloud.Projects}
}

// lookUpNames returns the names of the servers and projects that a view displays, and warns if a service fails.
func (s *session) lookUpNames(ctx context.Context, servers, projects []string) names.Known {
	known, failures := s.newDirectory(ctx).LookUp(ctx, servers, projects)
	for _, err := range failures {
		fmt.Fprintln(s.Stderr, "warning:", cli.Printable(err.Error()))
	}
	return known
}

// resolveServer reads the UUID of a server, or the name of an existing one.
func (s *session) resolveServer(ctx context.Context, text string) (string, error) {
	return s.resolveServerIn(ctx, text, names.Existing)
}

// resolveServerIn never takes a UUID for a name, because a tenant can name a server after another one's UUID.
func (s *session) resolveServerIn(ctx context.Context, text string, scope names.Scope) (string, error) {
	if id, err := uuid.Parse(text); err == nil {
		return id.String(), nil
	}
	if text == "" {
		return "", cli.Usagef("the server's name or UUID is empty")
	}
	defer s.announceWait("Nova")()
	return s.newDirectory(ctx).FindServer(ctx, text, scope)
}

// resolveProject reads the ID or the name of a project.
func (s *session) resolveProject(ctx context.Context, text string) (string, error) {
	if uuid.Validate(text) == nil {
		return text, nil
	}
	defer s.announceWait("Keystone")()
	return s.newDirectory(ctx).FindProject(ctx, text)
}
