package vm_test

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	_ "modernc.org/sqlite" // the conductor's database is read to compare bytes

	"github.com/go-cyborg/cyborg/daemons/internal/cmd/agent/explain"
	apicmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/api"
	conductorcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
)

const host = "vm"

// cloud is what is outside the machine: conductor and API, with a Placement of the conductor's own.
type cloud struct {
	t        *testing.T
	api      string
	database *sql.DB
}

func newCloud(t *testing.T) *cloud {
	t.Helper()
	dir := t.TempDir()
	port := freePort(t)
	file, database := filepath.Join(dir, "cyborg.conf"), filepath.Join(dir, "cyborg.sqlite")
	text := fmt.Sprintf("[DEFAULT]\nhost = outside\ntransport_url = %s\n[database]\nconnection = sqlite:///%s\n[api]\nhost_ip = 127.0.0.1\nport = %d\n[upgrade_levels]\nagent = 1.1\n",
		fmt.Sprintf(os.Getenv("CYBORG_VM_BUS"), "127.0.0.1"), database, port)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c := &cloud{t: t, api: fmt.Sprintf("http://127.0.0.1:%d/v2", port)}
	c.daemon("conductor", conductorcmd.Daemon{}.Main, file)
	until(t, 30*time.Second, "the database", func() bool { _, err := os.Stat(database); return err == nil })
	c.daemon("API", apicmd.Main, file)
	until(t, 30*time.Second, "the API", func() bool {
		answer, err := http.Get(c.api)
		if err == nil {
			_ = answer.Body.Close()
		}
		return err == nil
	})
	var err error
	if c.database, err = sql.Open("sqlite", "file:"+database+"?mode=ro"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.database.Close() })
	return c
}

// lines is a log that several goroutines write.
type lines struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (c *cloud) daemon(name string, main func(context.Context, service.Invocation) int, file string) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(c.t.Context()))
	log, ended := &lines{}, make(chan int, 1)
	go func() {
		ended <- main(ctx, service.Invocation{Args: []string{"--config-file", file}, Stdout: log, Stderr: log})
	}()
	c.t.Cleanup(func() {
		cancel()
		if code := <-ended; code != 0 || c.t.Failed() {
			c.t.Logf("%s ended with %d:\n%s", name, code, &log.b)
		}
	})
}

// call sends a request at microversion 2.4.
func (c *cloud) call(method, path string, body any) (status int, answer map[string]any) {
	c.t.Helper()
	text, err := json.Marshal(body)
	if err != nil {
		c.t.Fatal(err)
	}
	request, err := http.NewRequestWithContext(c.t.Context(), method, c.api+path, bytes.NewReader(text))
	if err != nil {
		c.t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("OpenStack-API-Version", "accelerator 2.4")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	content, err := io.ReadAll(response.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	_ = json.Unmarshal(content, &answer) // some have none
	return response.StatusCode, answer
}

// provider is a device's resource provider, "" for one that is not offered yet.
func (c *cloud) provider(address string) (id string) {
	c.t.Helper()
	row := c.database.QueryRowContext(c.t.Context(), "SELECT COALESCE(rp_uuid, '') FROM deployables WHERE name = ?", host+"_"+address)
	if err := row.Scan(&id); err != nil {
		c.t.Fatal(err)
	}
	return id
}

// bind gives a device to an instance. class is its resource class, answer what the API says of the request then.
func (c *cloud) bind(address, class string) (request string, answer map[string]any) {
	c.t.Helper()
	profile := uuid.NewString()
	status, answer := c.call(http.MethodPost, "/device_profiles", []map[string]any{{"name": profile, "groups": []map[string]string{{"resources:" + class: "1"}}}})
	if status != http.StatusCreated {
		c.t.Fatalf("device profile: %d %v", status, answer)
	}
	if status, answer = c.call(http.MethodPost, "/accelerator_requests", map[string]string{"device_profile_name": profile}); status != http.StatusCreated {
		c.t.Fatalf("request: %d %v", status, answer)
	}
	request = answer["arqs"].([]any)[0].(map[string]any)["uuid"].(string)
	add := func(path, value string) map[string]string {
		return map[string]string{"path": path, "op": "add", "value": value}
	}
	status, answer = c.call(http.MethodPatch, "/accelerator_requests", map[string]any{request: []any{
		add("/hostname", host), add("/device_rp_uuid", c.provider(address)), add("/instance_uuid", uuid.NewString()),
	}})
	if status != http.StatusAccepted {
		c.t.Fatalf("bind: %d %v", status, answer)
	}
	until(c.t, 20*time.Second, "the bind", func() bool {
		_, answer = c.call(http.MethodGet, "/accelerator_requests/"+request, nil)
		return answer["state"] == "Bound"
	})
	return request, answer
}

// delete deletes a request, as Nova does once its instance is gone.
func (c *cloud) delete(request string) {
	c.t.Helper()
	if status, answer := c.call(http.MethodDelete, "/accelerator_requests?arqs="+request, nil); status != http.StatusNoContent {
		c.t.Fatalf("release: %d %v", status, answer)
	}
}

// handles are the stored attach handles by the address of their function: UUID and attach_info.
func (c *cloud) handles() map[string][2]string {
	c.t.Helper()
	rows, err := c.database.QueryContext(c.t.Context(), "SELECT d.name, h.uuid, h.attach_info FROM attach_handles h JOIN deployables d ON d.id = h.deployable_id")
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = rows.Close() }()
	out := map[string][2]string{}
	for rows.Next() {
		var name, id, info string
		if err := rows.Scan(&name, &id, &info); err != nil {
			c.t.Fatal(err)
		}
		out[strings.TrimPrefix(name, host+"_")] = [2]string{id, info}
	}
	if err := rows.Err(); err != nil {
		c.t.Fatal(err)
	}
	return out
}

func addresses(handles map[string][2]string) string {
	out := make([]string, 0, len(handles))
	for address := range handles {
		out = append(out, address)
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

// configure writes the agent's rules for pci_driver.
func (m *machine) configure(pci string) {
	m.t.Helper()
	m.drivers("pci_driver", "[pci]\n"+pci)
}

// drivers writes which drivers the agent has, and their options.
func (m *machine) drivers(names, options string) {
	m.t.Helper()
	m.write("/tmp/cyborg.conf", fmt.Sprintf("[DEFAULT]\nhost = %[1]s\ntransport_url = %[2]s\nstate_path = /tmp\n[agent]\nresource_provider_name = %[1]s\nenabled_drivers = %[3]s\n%[4]s",
		host, fmt.Sprintf(os.Getenv("CYBORG_VM_BUS"), "10.0.2.2"), names, options))
}

// connections counts those that the machine has opened since it started.
func (m *machine) connections() string {
	m.t.Helper()
	for line := range strings.Lines(m.read("/proc/net/snmp")) {
		if fields := strings.Fields(line); len(fields) > 5 && fields[0] == "Tcp:" && fields[5] != "ActiveOpens" {
			return fields[5]
		}
	}
	m.t.Fatal("/proc/net/snmp has no counters")
	return ""
}

const (
	variant = "device_spec = {\"vendor_id\": \"8086\", \"address\": \"0000:81:*.*\", \"managed\": false}\nexclude_list = " + farCard + "\n"
	managed = "device_spec = {\"vendor_id\": \"8086\", \"address\": \"0000:81:*.*\", \"managed\": true}\nexclude_list = " + farCard + "\n"
)

// TestVM plays the story in its order; each part needs those before it.
func TestVM(t *testing.T) {
	m := boot(t)
	outside := newCloud(t)
	m.virtual(farCard, 3)
	m.bind("0000:81:10.0", "vfio-pci")
	m.bind("0000:81:10.2", "guest-vfio-pci")

	part := func(name string, play func(t *testing.T)) {
		if !t.Failed() {
			t.Run(name, func(t *testing.T) {
				m.t, outside.t = t, t
				play(t)
			})
			m.t, outside.t = t, t
		}
	}
	part("the class guard refuses a drive and nothing is sent", func(t *testing.T) {
		m.configure("device_spec = {\"address\": \"" + drive + "\"}\n")
		before := m.connections()
		log, code := m.agent()
		if code != 1 || !strings.Contains(log, "refuses devices of an excluded pci class: "+drive) {
			t.Errorf("exit code %d: %s", code, log)
		}
		if after := m.connections(); after != before {
			t.Errorf("%s connections were opened before, %s after", before, after)
		}
	})
	part("facts of the host", func(t *testing.T) { facts(t, m) })
	part("virtual functions appear and vanish while the host is read", func(t *testing.T) { churn(t, m) })
	part("the physical function is excluded and its virtual ones are reported", func(t *testing.T) {
		m.configure(variant)
		m.start()
		until(t, 30*time.Second, "the report", func() bool { return len(outside.handles()) > 0 })
		m.end()
		stored := outside.handles()
		if got := addresses(stored); got != "0000:81:10.0 0000:81:10.2 0000:81:10.4" {
			t.Errorf("stored are %s", got)
		}
		for address, handle := range stored {
			if !strings.Contains(handle[1], `"managed": false`) {
				t.Errorf("%s: %s", address, handle[1])
			}
		}
	})
	part("a drive is erased", func(t *testing.T) { eraseDrive(t, m) })
	part("a drive in use is left alone", func(t *testing.T) { driveInUse(t, m) })
	part("a drive with data is taken once it is adopted", func(t *testing.T) { adopted(t, m, outside) })
	part("a drive is not erased while its guest has it", func(t *testing.T) { guestStays(t, m, outside) })
	part("a killed agent goes on with an erase", func(t *testing.T) { killed(t, m, outside) })
	part("a drive that fails is not clean", func(t *testing.T) { brokenDrive(t, m) })
	part("a sanitize through the kernel", func(t *testing.T) { sanitize(t, m) })
	part("a virtual function of a shared drive", func(t *testing.T) { virtualDrive(t, m) })
	part("a held function keeps its managed mode until it is released", func(t *testing.T) { held(t, m, outside) })
}

// facts compares what explain says of the functions with the machine that QEMU was told to be.
func facts(t *testing.T, m *machine) {
	m.configure(variant)
	text, code := m.agent("explain", "-o", "json")
	var h explain.Host
	if err := json.Unmarshal([]byte(text), &h); err != nil || code != 0 {
		t.Fatalf("exit code %d, %v: %s", code, err, text)
	}
	if h.Note != "" {
		t.Errorf("the conductor was not asked: %s", h.Note)
	}
	groups := map[int]bool{}
	got := map[string]string{}
	for _, f := range h.Functions {
		node := "unknown"
		if f.NUMANode != nil {
			node = fmt.Sprint(*f.NUMANode)
		}
		got[f.Address] = strings.Join([]string{f.IDs, string(f.Verdict), "node " + node, f.Driver, f.Parent}, ", ")
		if f.Parent != "" && (f.IOMMUGroup == nil || groups[*f.IOMMUGroup]) {
			t.Errorf("%s has no IOMMU group of its own", f.Address)
		} else if f.IOMMUGroup != nil {
			groups[*f.IOMMUGroup] = true
		}
	}
	for address, want := range map[string]string{
		nearCard:       "8086:10c9, unmatched, node unknown, igb, ",
		farCard:        "8086:10c9, excluded, node 1, igb, ",
		"0000:81:10.0": "8086:10ca, offered, node 1, vfio-pci, " + farCard,
		"0000:81:10.2": "8086:10ca, offered, node 1, guest-vfio-pci, " + farCard,
		"0000:81:10.4": "8086:10ca, offered, node 1, , " + farCard,
	} {
		if got[address] != want {
			t.Errorf("%s\ngot  %s\nwant %s", address, got[address], want)
		}
	}
	if len(h.Warnings) != 1 || !strings.HasPrefix(h.Warnings[0], "0000:81:10.4: ") {
		t.Errorf("only the function without a driver is to be warned of: %q", h.Warnings)
	}
}

// churn switches virtual functions on and off while the agent reads the host again and again.
func churn(t *testing.T, m *machine) {
	m.configure("device_spec = {\"vendor_id\": \"8086\", \"product_id\": \"10ca\"}\n")
	end, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for n := 7; ; n = 7 - n {
			select {
			case <-end:
				return
			default:
				m.virtual(nearCard, n)
			}
		}
	}()
	seen := map[int]int{}
	for range 25 {
		text, code := m.agent("report")
		if code != 0 {
			t.Errorf("exit code %d: %s", code, text)
		}
		n := strings.Count(text, `"DriverDevice"`)
		seen[n]++
		if n < 3 || n > 10 {
			t.Errorf("%d devices; the other card has 3, and this one up to 7", n)
		}
	}
	close(end)
	<-stopped
	m.virtual(nearCard, 0)
	t.Logf("reports by their number of devices: %v", seen)
	if len(seen) < 2 {
		t.Error("nothing changed while the host was read")
	}
}

// held binds a function to an instance, changes its rule, and releases it.
func held(t *testing.T, m *machine, outside *cloud) {
	const address = "0000:81:10.0"
	was := outside.handles()[address]
	request, answer := outside.bind(address, "CUSTOM_PCI")
	if info, _ := answer["attach_handle_info"].(map[string]any); info["managed"] != false {
		t.Errorf("microversion 2.4 says %v", answer["attach_handle_info"])
	}

	m.configure(managed)
	if log, code := m.agent(); code != 1 || !strings.Contains(log, address) {
		t.Errorf("the start with another managed mode: exit code %d: %s", code, log)
	}
	if now := outside.handles()[address]; now != was {
		t.Errorf("the handle of the held function changed from %q to %q", was, now)
	}

	outside.delete(request)
	m.start()
	until(t, 30*time.Second, "the new managed mode", func() bool { return strings.Contains(outside.handles()[address][1], `"managed": true`) })
	m.end()
	if now := outside.handles()[address]; now[0] != was[0] {
		t.Errorf("the handle %s was replaced by %s", was[0], now[0])
	}
}
