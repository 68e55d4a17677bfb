// Package testutil holds small helpers for the tests of the daemons. It imports no package of the product.
package testutil

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/internal/testserver"
)

// Must ends the test if err is not nil.
func Must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// Eventually polls until isDone returns true, and ends the test if that takes longer than limit. It works in real and in
// simulated time. In real time, choose a limit that only a hanging test reaches.
func Eventually(tb testing.TB, limit time.Duration, what string, isDone func() bool) {
	tb.Helper()

	errNotDone := fmt.Errorf("still waiting for %s", what)
	Retry(tb, limit, func() error {
		if isDone() {
			return nil
		}
		return errNotDone
	})
}

// Retry is like [Eventually], but waits until try succeeds. A timeout shows the last error.
func Retry(tb testing.TB, limit time.Duration, try func() error) {
	tb.Helper()

	deadline, pause := time.Now().Add(limit), time.Millisecond
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			tb.Fatalf("after %s: %v", limit, err)
		}
		time.Sleep(pause)
		pause = min(2*pause, 100*time.Millisecond)
	}
}

// FreePort is [testserver.FreePort].
func FreePort(tb testing.TB) int {
	tb.Helper()
	return testserver.FreePort(tb)
}

// MemoryDir is like TempDir, but prefers a file system in memory, where syncing a file is free.
func MemoryDir(tb testing.TB) string {
	tb.Helper()

	dir, err := os.MkdirTemp("/dev/shm", "cyborg-test-")
	if err != nil {
		return tb.TempDir()
	}
	tb.Cleanup(func() { Must(tb, os.RemoveAll(dir)) })

	return dir
}

// PrivateDir is like TempDir, but only its owner can write to the directory, whatever the umask is.
func PrivateDir(tb testing.TB) string {
	tb.Helper()
	dir := tb.TempDir()
	Must(tb, os.Chmod(dir, 0o700))
	return dir
}

// Buffer collects output, such as a log. The zero value is empty. It is safe for concurrent use.
type Buffer struct {
	mu      sync.Mutex
	text    bytes.Buffer
	awaited map[chan struct{}]string
}

// Write implements io.Writer.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.closeAwaited()
	return b.text.Write(p)
}

// Seen returns a channel that is closed once the buffer contains text.
func (b *Buffer) Seen(text string) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.awaited == nil {
		b.awaited = map[chan struct{}]string{}
	}

	seen := make(chan struct{})
	b.awaited[seen] = text
	b.closeAwaited()
	return seen
}

func (b *Buffer) closeAwaited() {
	for seen, text := range b.awaited {
		if bytes.Contains(b.text.Bytes(), []byte(text)) {
			close(seen)
			delete(b.awaited, seen)
		}
	}
}

// Take returns everything written so far and empties the buffer.
func (b *Buffer) Take() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.text.Reset()
	return b.text.String()
}

// String returns everything written so far.
func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// Count returns the number of occurrences of text.
func (b *Buffer) Count(text string) int { return strings.Count(b.String(), text) }
