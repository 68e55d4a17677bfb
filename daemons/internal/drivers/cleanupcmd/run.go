package cleanupcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

const (
	// maxOutput is the number of bytes kept from the end of a command's output, which usually has the error.
	maxOutput = 2000
	// childWaitDelay limits the wait for the output of children that outlive the command.
	childWaitDelay = 2 * time.Second
	// searchPath is a command's whole environment. The agent's own can hold credentials and systemd's notification socket.
	searchPath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	// guardScript kills its own process group when its standard input is closed.
	guardScript = `trap '' HUP INT QUIT TERM; read line; kill -s KILL 0`
)

// Run runs a command without a shell, in a new process group, and returns the end of its combined output. The error is nil
// only for exit status 0. The whole group is killed when ctx ends, when the command exits, or when this process dies.
func Run(ctx context.Context, command []string) (output string, err error) {
	group, release, err := startGuard()
	if err != nil {
		return "", fmt.Errorf("start the guard of the process group: %w", err)
	}
	defer release()

	var tail tailBuffer
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir = "/"
	cmd.Env = []string{searchPath}
	cmd.Stdout = &tail
	cmd.Stderr = &tail
	cmd.WaitDelay = childWaitDelay
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: group}
	killGroups := func() {
		if group != 0 {
			_ = syscall.Kill(-group, syscall.SIGKILL) // cannot fail while the guard is not reaped
		}
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // exists only if the command leads a group, as timeout(1) does
	}
	cmd.Cancel = func() error {
		killGroups()
		return nil
	}
	if err := cmd.Start(); err != nil {
		return "", err
	}
	err = cmd.Wait()
	killGroups()
	if errors.Is(err, exec.ErrWaitDelay) { // the command itself succeeded
		err = nil
	}
	return tail.String(), err
}

// startGuard starts the leader of a new process group, and returns the group's ID. The leader kills the group when release is
// called, or when the kernel closes the files of this process. A parent-death signal would reach no grandchild.
//
// Without /bin/sh, the ID is 0. That is the case in a minimal container, whose processes all end with the agent.
func startGuard() (group int, release func(), err error) {
	guard := exec.Command("/bin/sh", "-c", guardScript)
	guard.Env = []string{}
	guard.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, err := guard.StdinPipe()
	if err != nil {
		return 0, nil, err
	}
	err = guard.Start()
	if errors.Is(err, fs.ErrNotExist) {
		return 0, func() {}, nil
	}
	if err != nil {
		return 0, nil, err
	}
	return guard.Process.Pid, func() {
		_ = input.Close()
		_ = guard.Wait() // it always ends by SIGKILL
	}, nil
}

// tailBuffer keeps the last maxOutput bytes that are written to it.
type tailBuffer struct {
	data        []byte
	isTruncated bool
}

// Write implements [io.Writer].
func (b *tailBuffer) Write(p []byte) (int, error) {
	b.data = append(b.data, p...)
	if excess := len(b.data) - maxOutput; excess > 0 {
		b.data = append(b.data[:0], b.data[excess:]...)
		b.isTruncated = true
	}
	return len(p), nil
}

func (b *tailBuffer) String() string {
	text := strings.TrimSpace(strings.ToValidUTF8(string(b.data), "?"))
	if b.isTruncated {
		return "..." + text
	}
	return text
}
