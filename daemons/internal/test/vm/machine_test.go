package vm_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/cmd/agent/explain"
)

// Addresses of the machine's devices. QEMU gives the same ones each time.
const (
	nearCard = "0000:01:00.0" // a network card of which the host does not know the NUMA node
	farCard  = "0000:81:00.0" // the same card on node 1; its virtual functions are 0000:81:10.0, .2 and .4
	drive    = "0000:02:00.0" // an NVMe drive
	broken   = "0000:03:00.0" // one that cannot write zeroes

	virtualCard = "0000:82:00.0" // one with virtual functions, which share its namespace
)

// machine is the compute host. Its first process is the program guest.
type machine struct {
	t    *testing.T
	url  string
	http http.Client
	disk string // the file that holds what is on the drive
}

// boot starts the machine and waits until it answers.
func boot(t *testing.T) *machine {
	t.Helper()
	kernel, initrd := os.Getenv("CYBORG_VM_KERNEL"), os.Getenv("CYBORG_VM_INITRD")
	if kernel == "" {
		t.Skip("CYBORG_VM_KERNEL is not set: make vm sets it")
	}
	port := freePort(t)
	console := filepath.Join(t.TempDir(), "console")
	args := strings.Fields(`-machine q35,accel=tcg -cpu max -m 640 -smp 2
 -object memory-backend-ram,id=m0,size=384M -object memory-backend-ram,id=m1,size=256M
 -numa node,nodeid=0,cpus=0,memdev=m0 -numa node,nodeid=1,cpus=1,memdev=m1
 -device intel-iommu,intremap=on,caching-mode=on
 -device pcie-root-port,id=rp0,bus=pcie.0,addr=4,chassis=1,slot=1
 -device pcie-root-port,id=rp1,bus=pcie.0,addr=5,chassis=2,slot=2
 -device pxb-pcie,id=px1,bus=pcie.0,addr=6,bus_nr=128,numa_node=1
 -device pcie-root-port,id=rp2,bus=px1,addr=0,chassis=3,slot=3
 -device pcie-root-port,id=rp3,bus=px1,addr=1,chassis=4,slot=4
 -device nvme-subsys,id=sub0,nqn=sub0
 -device nvme,id=pf,serial=pf0,subsys=sub0,bus=rp3,addr=0,max_ioqpairs=8,sriov_max_vfs=2,sriov_vq_flexible=4,sriov_vi_flexible=2,sriov_max_vq_per_vf=2,sriov_max_vi_per_vf=2
 -device nvme-ns,drive=shared,nsid=1,shared=on,bus=pf
 -device igb,bus=rp0,addr=0,mac=52:54:00:00:00:01,romfile=
 -device igb,bus=rp2,addr=0,mac=52:54:00:00:00:02,romfile=
 -device nvme,serial=plain0,bus=rp1,addr=0,drive=disk
 -device e1000,netdev=out,bus=pcie.0,addr=9,romfile=
 -device pcie-root-port,id=rp4,bus=pcie.0,addr=a,chassis=5,slot=5
 -device nvme,serial=broken0,bus=rp4,addr=0,drive=broken
 -display none -nodefaults -no-reboot -monitor none`)
	disk, other, shared := filepath.Join(t.TempDir(), "disk"), filepath.Join(t.TempDir(), "broken"), filepath.Join(t.TempDir(), "shared")
	for _, file := range []string{disk, other, shared} {
		if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Truncate(file, 16<<20)); err != nil {
			t.Fatal(err)
		}
	}
	args = append(args, "-drive", "if=none,id=disk,format=raw,file="+disk, "-drive", "if=none,id=shared,format=raw,file="+shared, "-blockdev", fmt.Sprintf(
		`{"driver": "raw", "node-name": "broken", "file": {"driver": "blkdebug", "image": {"driver": "file", "filename": %q},`+
			` "inject-error": [{"event": "none", "iotype": "write-zeroes", "errno": 5}]}}`, other), "-netdev", fmt.Sprintf("user,id=out,restrict=off,hostfwd=tcp:127.0.0.1:%d-:7000", port), "-serial", "file:"+console,
		"-kernel", kernel, "-initrd", initrd, "-append", "console=ttyS0 rdinit=/init panic=-1 intel_iommu=on net.ifnames=0 quiet")
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	qemu := exec.CommandContext(ctx, "qemu-system-x86_64", args...)
	var problems bytes.Buffer
	qemu.Stderr = &problems
	if err := qemu.Start(); err != nil {
		t.Fatal(err)
	}
	m := &machine{t: t, url: fmt.Sprintf("http://127.0.0.1:%d", port), http: http.Client{Timeout: 60 * time.Second}, disk: disk}
	t.Cleanup(func() {
		if t.Failed() {
			if answer, err := m.http.Get(m.url + "/log"); err == nil {
				text, _ := io.ReadAll(answer.Body)
				_ = answer.Body.Close()
				t.Logf("the kernel's last words:\n%s", text[max(0, len(text)-4000):])
			}
		}
		cancel()
		_ = qemu.Wait()
		if t.Failed() {
			text, _ := os.ReadFile(console)
			t.Logf("console of the machine:\n%s%s", text, problems.String())
		}
	})
	until(t, time.Minute, "the machine", func() bool {
		answer, err := m.http.Get(m.url + "/file?path=/proc/uptime")
		if err == nil {
			_ = answer.Body.Close()
		}
		return err == nil
	})
	return m
}

func freePort(t *testing.T) int {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	return l.Addr().(*net.TCPAddr).Port
}

func until(t *testing.T, limit time.Duration, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(limit); !ok(); <-time.After(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited %v for %s", limit, what)
		}
	}
}

// ask sends a request to the program guest.
func (m *machine) ask(method, path string, query url.Values, body string) (text string, code int, err error) {
	request, err := http.NewRequestWithContext(m.t.Context(), method, m.url+path+"?"+query.Encode(), strings.NewReader(body))
	if err != nil {
		return "", 0, err
	}
	answer, err := m.http.Do(request)
	if err != nil {
		return "", 0, err
	}
	defer func() { _ = answer.Body.Close() }()
	content, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s %v: %s", method, path, query, content)
	}
	code, _ = strconv.Atoi(answer.Header.Get("Exit-Code"))
	return string(content), code, err
}

func (m *machine) must(method, path string, query url.Values, body string) (text string, code int) {
	m.t.Helper()
	text, code, err := m.ask(method, path, query, body)
	if err != nil {
		m.t.Fatal(err)
	}
	return text, code
}

// write puts a text into a file, such as one of /sys; read gives one.
func (m *machine) write(path, text string) {
	m.t.Helper()
	m.must(http.MethodPut, "/file", url.Values{"path": {path}}, text)
}

func (m *machine) read(path string) string {
	m.t.Helper()
	text, _ := m.must(http.MethodGet, "/file", url.Values{"path": {path}}, "")
	return text
}

// device is a file of a PCI function.
func device(address, file string) string { return "/sys/bus/pci/devices/" + address + "/" + file }

// virtual switches n virtual functions of a card on, without a driver; a card that has some others needs 0 first.
func (m *machine) virtual(card string, n int) {
	m.t.Helper()
	m.write(device(card, "sriov_drivers_autoprobe"), "0")
	m.write(device(card, "sriov_numvfs"), strconv.Itoa(n))
}

// bind gives a function to a driver.
func (m *machine) bind(address, driver string) {
	m.t.Helper()
	m.write(device(address, "driver_override"), driver)
	m.write("/sys/bus/pci/drivers_probe", address)
}

// move gives a function that has a driver to another one.
func (m *machine) move(address, driver string) {
	m.t.Helper()
	m.write(device(address, "driver/unbind"), address)
	m.bind(address, driver)
}

// content is what is on the drive, whoever has it. The machine itself would need seconds to send it.
func (m *machine) content() string {
	m.t.Helper()
	text, err := os.ReadFile(m.disk)
	if err != nil {
		m.t.Fatal(err)
	}
	return string(text)
}

// hold opens a file for nobody else, as a guest does with its devices, until release.
func (m *machine) hold(path string) {
	m.t.Helper()
	m.must(http.MethodPost, "/hold", url.Values{"path": {path}}, "")
}

func (m *machine) release() {
	m.t.Helper()
	m.must(http.MethodPost, "/release", nil, "")
}

// run runs a program to its end.
func (m *machine) run(args ...string) (text string, code int) {
	m.t.Helper()
	return m.must(http.MethodPost, "/run", url.Values{"arg": args}, "")
}

// explained is what cyborg-agent says of a function.
func (m *machine) explained(address string) explain.Function {
	m.t.Helper()
	text, _ := m.agent("explain", "-o", "json")
	var h explain.Host
	if err := json.Unmarshal([]byte(text), &h); err != nil {
		m.t.Fatal(err)
	}
	for _, f := range h.Functions {
		if f.Address == address {
			return f
		}
	}
	m.t.Fatalf("%s is not explained: %s", address, text)
	return explain.Function{}
}

// group is the number of a function's IOMMU group.
func (m *machine) group(address string) string {
	m.t.Helper()
	group := m.explained(address).IOMMUGroup
	if group == nil {
		m.t.Fatalf("%s has no IOMMU group", address)
	}
	return strconv.Itoa(*group)
}

// agent runs a sub-command of cyborg-agent.
func (m *machine) agent(args ...string) (text string, code int) {
	m.t.Helper()
	return m.run(append([]string{"/bin/cyborg-agent", "--config-file", "/tmp/cyborg.conf"}, args...)...)
}

// start runs cyborg-agent until stop, which gives its log and exit code, or until kill.
func (m *machine) start() {
	m.t.Helper()
	m.must(http.MethodPost, "/start", url.Values{"arg": {"/bin/cyborg-agent", "--config-file", "/tmp/cyborg.conf"}}, "")
}

func (m *machine) stop() (log string, code int) {
	m.t.Helper()
	return m.must(http.MethodPost, "/stop", nil, "")
}

// end stops an agent that has nothing to complain about.
func (m *machine) end() {
	m.t.Helper()
	if log, code := m.stop(); code != 0 {
		m.t.Errorf("the agent ended with %d: %s", code, log)
	}
}

// kill ends the agent with SIGKILL once a text is in a file.
func (m *machine) kill(path, text string) {
	m.t.Helper()
	m.must(http.MethodPost, "/kill", url.Values{"path": {path}, "has": {text}}, "")
}

// says waits until the running agent has logged a text.
func (m *machine) says(text string) {
	m.t.Helper()
	log := ""
	defer func() {
		if m.t.Failed() {
			m.t.Logf("the agent's log:\n%s", log)
		}
	}()
	until(m.t, 60*time.Second, fmt.Sprintf("the agent to say %q", text), func() bool {
		log = m.read("/tmp/out")
		return strings.Contains(log, text)
	})
}
