//go:build linux

// Command guest is the first process of the machine that make vm emulates. It loads the kernel's modules, gives the first
// network interface its address, and does over HTTP what the test outside asks for:
//
//	GET  /file?path=P       what P holds
//	PUT  /file?path=P       write the body to P
//	POST /run?arg=A&arg=B   run a program to its end: its output, and its exit code in the header Exit-Code
//	POST /start?arg=A&...   run it in the background, with its output in /tmp/out
//	POST /stop              end that program, with its exit code as above
//	POST /kill?path=P&has=T end it with SIGKILL once the text T is in P
//	GET  /log               what the kernel said
//	POST /hold?path=P       open P, for nobody else, until /release
package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

func main() {
	if err := boot(); err != nil {
		fmt.Println("guest:", err)
	}
	g := &guest{}
	http.HandleFunc("/file", file)
	http.HandleFunc("GET /log", kernelLog)
	http.HandleFunc("POST /run", g.run)
	http.HandleFunc("POST /start", g.start)
	http.HandleFunc("POST /stop", g.stop)
	http.HandleFunc("POST /kill", g.kill)
	http.HandleFunc("POST /hold", g.hold)
	http.HandleFunc("POST /release", g.release)
	server := &http.Server{Addr: ":7000", ReadHeaderTimeout: time.Minute}
	fmt.Println("guest:", server.ListenAndServe())
	_ = unix.Reboot(unix.LINUX_REBOOT_CMD_POWER_OFF)
}

// boot makes the machine usable.
func boot() error {
	var problems []error
	for _, m := range [][2]string{{"proc", "/proc"}, {"sysfs", "/sys"}, {"devtmpfs", "/dev"}} {
		problems = append(problems, unix.Mount(m[0], m[1], m[0], 0, ""))
	}
	modules, err := filepath.Glob("/modules/*")
	problems = append(problems, err)
	for _, path := range modules { // in the order of their names
		if err := load(path); err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", path, err))
		}
	}
	problems = append(problems, os.Setenv("PATH", "/bin"), unix.Sethostname([]byte("vm.test")), up("lo", nil), up("eth0", []byte{10, 0, 2, 15}))
	return errors.Join(problems...)
}

func load(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	return unix.FinitModule(int(f.Fd()), "", 0)
}

// up switches an interface on, with an address in a network of 24 bits.
func up(name string, address []byte) error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(socket) }()
	r, err := unix.NewIfreq(name)
	if err != nil {
		return err
	}
	for _, set := range []struct {
		request uint
		value   []byte
	}{{unix.SIOCSIFADDR, address}, {unix.SIOCSIFNETMASK, []byte{255, 255, 255, 0}}} {
		if address == nil {
			continue
		}
		if err := r.SetInet4Addr(set.value); err != nil {
			return err
		}
		if err := unix.IoctlIfreq(socket, set.request, r); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	r.SetUint16(unix.IFF_UP | unix.IFF_RUNNING)
	return unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, r)
}

func kernelLog(w http.ResponseWriter, _ *http.Request) {
	const readAll = 3
	text := make([]byte, 256<<10)
	n, err := unix.Klogctl(readAll, text)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_, _ = w.Write(text[:n])
}

func file(w http.ResponseWriter, r *http.Request) {
	path := r.FormValue("path")
	if r.Method == http.MethodPut {
		content, err := io.ReadAll(r.Body)
		if err == nil {
			err = os.WriteFile(path, content, 0o644)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
		return
	}
	content, err := os.ReadFile(path)
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	_, _ = w.Write(content)
}

// guest runs programs, one of them in the background, and holds a file.
type guest struct {
	mu      sync.Mutex
	running *exec.Cmd
	held    *os.File
}

func (g *guest) hold(w http.ResponseWriter, r *http.Request) {
	f, err := os.OpenFile(r.FormValue("path"), os.O_RDWR|unix.O_EXCL, 0)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.held = f
}

func (g *guest) release(http.ResponseWriter, *http.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	_ = g.held.Close()
}

func (g *guest) run(w http.ResponseWriter, r *http.Request) {
	args := r.URL.Query()["arg"]
	out, err := exec.CommandContext(r.Context(), args[0], args[1:]...).CombinedOutput()
	answer(w, out, err)
}

func (g *guest) start(w http.ResponseWriter, r *http.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	out, err := os.Create("/tmp/out")
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	defer func() { _ = out.Close() }()
	args := r.URL.Query()["arg"]
	g.running = exec.Command(args[0], args[1:]...) //nolint:noctx // ends with /stop, not with the request
	g.running.Stdout, g.running.Stderr = out, out
	if err := g.running.Start(); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (g *guest) stop(w http.ResponseWriter, _ *http.Request) { g.end(w, unix.SIGTERM) }

// kill looks at the file so often that what the program does next has hardly begun.
func (g *guest) kill(w http.ResponseWriter, r *http.Request) {
	for {
		if content, _ := os.ReadFile(r.FormValue("path")); bytes.Contains(content, []byte(r.FormValue("has"))) {
			g.end(w, unix.SIGKILL)
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-time.After(time.Millisecond):
		}
	}
}

func (g *guest) end(w http.ResponseWriter, signal os.Signal) {
	g.mu.Lock()
	defer g.mu.Unlock()
	_ = g.running.Process.Signal(signal)
	err := g.running.Wait()
	out, _ := os.ReadFile("/tmp/out")
	answer(w, out, err)
}

func answer(w http.ResponseWriter, out []byte, err error) {
	code := 0
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		code = exit.ExitCode()
	} else if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Exit-Code", strconv.Itoa(code))
	_, _ = w.Write(out)
}
