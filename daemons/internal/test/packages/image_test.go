//go:build packages

package packages

import (
	"fmt"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

// serveOnce starts cyborg-standalone with its default state directory and prints the status of one API request.
const serveOnce = `
	cyborg-standalone serve --listen 127.0.0.1:%[1]d >&2 &
	trap 'kill $!; wait $!' EXIT
	for _ in $(seq 120); do ! exec 3<>/dev/tcp/127.0.0.1/%[1]d || break; sleep 1; done
	printf 'GET /v2/devices HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n' >&3
	read -r _ status _ <&3
	echo "$status $(stat -c %%U /var/lib/cyborg/cyborg-state)"`

func TestImageRunsStandaloneWithoutRoot(t *testing.T) {
	if *baseDir == "" {
		t.Fatal("-base is required; run make packages")
	}
	storage := []string{"--root", t.TempDir(), "--runroot", t.TempDir(), "--storage-driver", "vfs"}
	buildah := func(args ...string) string {
		t.Helper()
		return runOnHost(t, "buildah", append(storage, args...)...)
	}
	base := buildah("from", "scratch")
	buildah("add", base, *baseDir, "/")
	buildah("config", "--env", "PATH=/usr/sbin:/usr/bin", base)
	// The base already has the package's dependencies, so the build needs no mirror.
	buildah("run", "--isolation", "chroot", base, "--", "rm", "/etc/apt/sources.list")
	buildah("commit", "--rm", base, "localhost/base")
	buildah("build", "--isolation", "chroot", "--pull-never", "--build-arg", "BASE=localhost/base",
		"-f", "../../../../packaging/Containerfile", "-t", "localhost/go-cyborg", *distDir)
	container := buildah("from", "--pull-never", "localhost/go-cyborg")

	script := fmt.Sprintf(serveOnce, testutil.FreePort(t))
	if got := buildah("run", "--isolation", "chroot", container, "--", "bash", "-euc", script); got != "200 cyborg" {
		t.Errorf("status and owner of the state = %q, want 200 cyborg", got)
	}
	// containers.md starts the API like this in kolla's images, which run as root.
	buildah("run", "--isolation", "chroot", "--user", "root", container, "--",
		"setpriv", "--reuid=cyborg", "--regid=cyborg", "--init-groups", "cyborg-api", "--version")
}
