package peerstack

import (
	"database/sql"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql" // the databases of the peers
	"github.com/google/uuid"
)

const (
	// Host is the compute host of the stack's cyborg.conf. Placement knows it.
	Host = "peer-host-1"
	// FakeProvider is the provider of the fake driver's device on [Host].
	FakeProvider = "922aaf1a-3f2b-3c55-894d-3b9a39b9a80d"
	// Password is that of every user.
	Password = "peerpass"
)

// patience is how long a condition may take to come true.
const patience = 90 * time.Second

// Config is what a test may want otherwise.
type Config struct {
	// CostlyLogins lets Keystone hash passwords as in a deployment, which takes it 0.3 s each time.
	CostlyLogins bool
}

// Stack is what [New] started. Its methods end the test when something fails.
type Stack struct {
	T    *testing.T
	Root string // of the chroot
	Dir  string // of the configuration, as seen inside the root
	Name string // of the vhost, and how names of databases begin

	Nova  *Nova
	Front *Front // in front of Placement
	HTTP  *http.Client

	config   Config
	ports    map[string]int
	tokens   *tokens
	services *services
}

// services are the parts that live as long as the stack, whoever restarts them.
type services struct {
	t         *testing.T
	placement *process
}

// For is the stack in the hands of a subtest: what it starts ends with that, and what fails is that.
func (s *Stack) For(t *testing.T) *Stack {
	part := *s
	part.T = t
	return &part
}

// New starts a stack.
func New(t *testing.T, c Config) *Stack {
	t.Helper()
	root := Root(t)
	if os.Getenv("CYBORG_TEST_AMQP_URL") == "" || os.Getenv("CYBORG_TEST_MYSQL_URL") == "" {
		t.Skip("CYBORG_TEST_AMQP_URL and CYBORG_TEST_MYSQL_URL are not set")
	}
	dir, err := os.MkdirTemp(filepath.Join(root, "tmp"), "stack-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	pool := http.DefaultTransport.(*http.Transport).Clone()
	pool.MaxIdleConnsPerHost = 16
	t.Cleanup(pool.CloseIdleConnections)
	s := &Stack{
		T: t, Root: root, Dir: strings.TrimPrefix(dir, root), Name: "cyborg_test_" + uuid.NewString()[:8],
		HTTP: &http.Client{Transport: pool}, config: c, tokens: &tokens{known: map[[2]string]string{}},
		ports: map[string]int{}, services: &services{t: t},
	}
	for _, name := range []string{keystone, placement, cyborg, accelerator} {
		s.ports[name] = FreePort(t)
	}
	s.Nova = newNova(t)
	s.Front = newFront(t, s.URL(placement), pool)
	if err := makeVhost(t, s.Name, "guest"); err != nil {
		t.Fatal(err)
	}
	s.makeDatabase(placement)
	s.makeDatabase(cyborg)
	s.configure()
	s.startKeystone()
	s.startPlacement()
	return s
}

// FreePort is a port that nobody listens on.
func FreePort(t *testing.T) int {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().(*net.TCPAddr).Port
}

// What has a port of its own.
const (
	keystone    = "keystone"
	placement   = "placement"
	cyborg      = "cyborg"      // the API of Cyborg 17
	accelerator = "accelerator" // the API of the catalog and of cyborg.conf: ours
)

// URL is where something listens: keystone, placement, cyborg for the API of Cyborg 17, or accelerator for ours, which
// is the one in the catalog.
func (s *Stack) URL(service string) string {
	return fmt.Sprintf("http://127.0.0.1:%d", s.ports[service])
}

// MySQL is a connection to MariaDB with the account of the integration tests.
func (s *Stack) MySQL(database string) *sql.DB {
	s.T.Helper()
	db, err := sql.Open("mysql", "cyborg_test:cyborg_test@tcp(127.0.0.1:3306)/"+database)
	if err != nil {
		s.T.Fatal(err)
	}
	s.T.Cleanup(func() { db.Close() })
	return db
}

func (s *Stack) makeDatabase(kind string) {
	s.T.Helper()
	if _, err := s.MySQL("").Exec("CREATE DATABASE " + s.Name + "_" + kind + " CHARACTER SET utf8mb3"); err != nil {
		s.T.Fatal(err)
	}
	s.T.Cleanup(func() {
		if _, err := s.MySQL("").Exec("DROP DATABASE " + s.Name + "_" + kind); err != nil {
			s.T.Error(err)
		}
	})
}

// DatabaseURL is the URL of the database of cyborg or placement, as their configuration has it.
func (s *Stack) DatabaseURL(kind string) string {
	return "mysql+pymysql://cyborg_test:cyborg_test@127.0.0.1:3306/" + s.Name + "_" + kind + "?charset=utf8"
}
