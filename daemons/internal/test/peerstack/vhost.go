package peerstack

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/uuid"
)

// Vhost makes a virtual host of the test's own on the broker of CYBORG_TEST_AMQP_URL, and gives its URL. Without a broker the
// test is skipped; .ci/integration and .ci/interop name one.
func Vhost(t testing.TB) string {
	t.Helper()
	base := os.Getenv("CYBORG_TEST_AMQP_URL")
	if base == "" {
		t.Skip("CYBORG_TEST_AMQP_URL is not set: no RabbitMQ to test with")
	}
	u, err := url.Parse(base)
	if err != nil {
		t.Fatal(err)
	}
	name := strings.NewReplacer("/", "-", " ", "-").Replace(t.Name()) + "-" + uuid.NewString()[:8]
	if err := makeVhost(t, name, u.User.Username()); err != nil {
		t.Skip(err)
	}
	u.Path = "/" + name
	return u.String()
}

// makeVhost makes a virtual host for a user until the test ends.
func makeVhost(t testing.TB, name, user string) error {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "rabbitmqctl", "-q", "add_vhost", name).CombinedOutput(); err != nil {
		return fmt.Errorf("a virtual host cannot be made: %w %s", err, out)
	}
	t.Cleanup(func() { RabbitMQ(t, "delete_vhost", name) })
	RabbitMQ(t, "set_permissions", "-p", name, user, ".*", ".*", ".*")
	return nil
}

// RabbitMQ runs rabbitmqctl.
func RabbitMQ(t testing.TB, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(context.WithoutCancel(t.Context()), "rabbitmqctl", append([]string{"-q"}, args...)...).CombinedOutput()
	if err != nil {
		t.Errorf("rabbitmqctl %v: %v %s", args, err, out)
	}
	return string(out)
}
