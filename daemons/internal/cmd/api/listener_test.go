package api

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// slowReader is a response writer whose client takes 40% of the response timeout to read each write.
type slowReader struct {
	http.ResponseWriter
	deadline time.Time
}

func (r *slowReader) SetWriteDeadline(deadline time.Time) error {
	r.deadline = deadline
	return nil
}

func (r *slowReader) Write(p []byte) (int, error) {
	time.Sleep(responseTimeout * 2 / 5)
	if !r.deadline.IsZero() && time.Now().After(r.deadline) {
		return 0, os.ErrDeadlineExceeded
	}
	return len(p), nil
}

func TestResponseTimeoutAddsUpOnlyTimeSpentInWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		withResponseTimeout(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			for i, want := range []error{nil, nil, os.ErrDeadlineExceeded} {
				time.Sleep(2 * responseTimeout) // the handler's own work
				if _, err := w.Write([]byte("row")); !errors.Is(err, want) {
					t.Errorf("write %d: got %v, want %v", i, err, want)
				}
			}
		})).ServeHTTP(&slowReader{ResponseWriter: httptest.NewRecorder()}, nil)
	})
}
