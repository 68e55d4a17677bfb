package manage_test

import (
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/fleet/audit"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

func TestARQReleaseNeedsEvidenceOrForce(t *testing.T) {
	withCloud(t, func(c cloud) {
		c.report(2)
		healthy, orphan := c.boot(0), c.bind(1)
		c.Nova.Forget(healthy.InstanceUUID)
		c.run("arq list", 0, healthy.UUID)
		if out := c.run("arq list --orphaned --json", 0, orphan.UUID); strings.Contains(out, healthy.UUID) {
			c.Errorf("an allocated ARQ is listed as orphaned:\n%s", out)
		}

		c.setServer(orphan.InstanceUUID, "ACTIVE", "cn1", "")
		for status, reason := range map[int]string{0: "the server is on a host (remedy: cyborg-manage arq restore", 403: "permission", 500: "HTTP 500"} {
			c.NovaAPI.SetFault(testcloud.OnPath(orphan.InstanceUUID, status))
			c.run("arq release "+orphan.UUID, 1, reason)
		}

		c.Nova.Forget(orphan.InstanceUUID) // Nova also answers 404 if the caller may not see other projects
		c.NovaAPI.SetFault(testcloud.OnPath("/servers/detail", 403))
		c.run("arq release "+orphan.UUID, 1, "permission")
		c.NovaAPI.SetFault(nil)
		c.run("arq release "+healthy.UUID, 1, "still has an allocation")
		c.run("arq release --dry-run "+orphan.UUID, 0, "would release")
		c.run("arq release "+orphan.UUID, 0, "not found in Nova")
		c.run("arq release "+orphan.UUID, 1, "no ARQ has")
		c.Pass(time.Second) // orders the entries of the audit log
		c.run("arq release --force "+healthy.UUID, 0, "released")

		log, err := c.Store.SearchAuditLog(c.Context(), store.AuditFilter{})
		c.Must(err)
		if len(log) != 2 {
			c.Fatalf("audit log = %+v, want two entries", log)
		}
		if log[0].Subject != orphan.UUID {
			c.Errorf("subject of the first entry = %q, want %s", log[0].Subject, orphan.UUID)
		}
		if !strings.Contains(log[1].Detail, "forced") {
			c.Errorf("detail of the second entry = %q, want it to say forced", log[1].Detail)
		}

		c.Must(c.Placement.DeleteAllocations(healthy.InstanceUUID))
	})
}

func TestProviderPruneDeletesOnlyEmptyCyborgProviders(t *testing.T) {
	withCloud(t, func(c cloud) {
		wantProviders := func(want int) {
			c.Helper()
			if got := c.Placement.Providers("", "", ""); len(got) != want {
				c.Errorf("providers %v, want %d", got, want)
			}
		}

		c.report(2)
		c.report(1)

		_, err := c.Placement.CreateProvider("", "empty provider of Nova", c.host.Root)
		c.Must(err)

		c.addUnknownProvider(c.host.Root)
		c.run("provider prune cn1 --dry-run", 0, "would remove provider cn1_1")
		wantProviders(5)

		c.run("provider prune cn1", 0, "nova-compute")
		wantProviders(4)

		c.run("provider prune cn1", 0, "no empty providers")
		c.run("provider prune cn2", 1, "cn2")
		c.report(0)
		c.run("host forget cn1", 0, "removed provider cn1_0")
		wantProviders(3)
		c.ExpectDifference("lost", audit.ProviderOrphaned)
	})
}
