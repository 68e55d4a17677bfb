package manage

import (
	"context"
	"os"
	"os/user"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
)

func (t Tool) auditLogCommand() cli.Command {
	return cli.Command{
		Use: "audit-log", Short: "List the overrides and repairs made by operators", Example: Program + " audit-log --json",
		Flags: cli.OutputFlags(), Run: t.withStore((*session).listAuditLog),
	}
}

func (s *session) listAuditLog(ctx context.Context) error {
	entries, err := s.store.AuditLog(ctx)
	if err != nil {
		return err
	}
	return cli.WriteList(s.Call, entries, []string{"TIME", "ACTOR", "ACTION", "SUBJECT", "DETAIL"}, func(e store.AuditEntry) []string {
		return []string{e.Time.UTC().Format(time.RFC3339), e.Actor, e.Action, e.Subject, e.Detail}
	})
}

// newAuditEntry returns an audit entry for an action of the current user.
func (s *session) newAuditEntry(action, subject, detail string) store.AuditEntry {
	actor, sudoUser := s.currentUser()
	if host, err := os.Hostname(); err == nil {
		actor += "@" + host
	}
	if sudoUser != "" {
		actor += " (sudo by " + sudoUser + ")"
	}
	return store.AuditEntry{ID: uuid.NewString(), Actor: actor, Action: action, Subject: subject, Detail: detail}
}

// currentUser returns the user that runs the command and, under sudo, the user that called sudo.
func (s *session) currentUser() (name, sudoUser string) {
	name = strconv.Itoa(os.Getuid())
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	for _, variable := range s.Source.Environ {
		if value, ok := strings.CutPrefix(variable, "SUDO_USER="); ok {
			sudoUser = value
		}
	}
	return name, sudoUser
}
