package manage

import (
	"context"
	"errors"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/conductor"
)

const refreshAdvice = "nova-compute caches resource providers: restart it on this host right after the removal. " +
	"Otherwise builds and deletes there can fail for up to [compute] resource_provider_association_refresh (300 s)."

func (t Tool) providerPruneCommand() cli.Command {
	return cli.Command{
		Use: "prune HOST", Short: "Delete the empty resource providers that removed devices left on a host",
		Long:    "Run it before handing a device to Nova's own PCI passthrough. " + refreshAdvice,
		Example: Program + " provider prune --dry-run compute-1", MinArgs: 1, MaxArgs: 1,
		Flags: changeFlags(),
		Run:   t.withPlacement((*session).pruneProviders),
	}
}

func (s *session) pruneProviders(ctx context.Context) error {
	host := s.Args[0]
	names, err := conductor.Forgetter{Store: s.store, Placement: s.plane.Capacity}.PruneProviders(ctx, host, s.isDryRun())
	result := s.newRemoval(host, conductor.Forgotten{Providers: names}, false)
	if !result.Needed {
		return s.writePartialChange(err, result, "host "+host+" has no empty providers")
	}
	err = errors.Join(err, s.auditChange(ctx, "provider prune", host, strings.Join(names, ", ")))
	return s.writePartialChange(err, result, append(s.describeRemoval(result), refreshAdvice)...)
}
