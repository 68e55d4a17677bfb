package store_test

import (
	"path/filepath"
	"sync"
	"testing"
	"time"
)

// Two daemons that start together on a new SQLite file both write to it before it is in WAL mode.
func TestOpenWaitsForAnotherSQLiteWriter(t *testing.T) {
	t.Parallel()

	url := "sqlite:///" + filepath.Join(t.TempDir(), "c.sqlite")
	other := connect(t, url)
	upgrade(t, other)
	if _, err := other.Raw().Exec("PRAGMA journal_mode = DELETE"); err != nil {
		t.Fatal(err)
	}

	writer, err := other.Raw().Begin() // takes the write lock
	if err != nil {
		t.Fatal(err)
	}

	var writing sync.WaitGroup
	defer writing.Wait()

	writing.Go(func() {
		time.Sleep(500 * time.Millisecond)
		if err := writer.Commit(); err != nil {
			t.Error(err)
		}
	})

	var mode string
	if err := opener(url)(t, nil).Raw().QueryRow("PRAGMA journal_mode").Scan(&mode); err != nil || mode != "wal" {
		t.Errorf("journal mode = %q, %v; want wal", mode, err)
	}
}

func TestConcurrentUpgradesOfNewSQLiteFile(t *testing.T) {
	t.Parallel()

	url := "sqlite:///" + filepath.Join(t.TempDir(), "c.sqlite")
	var upgrades sync.WaitGroup
	defer upgrades.Wait()

	for range 4 {
		s := connect(t, url)
		upgrades.Go(func() {
			if err := s.Upgrade(t.Context(), ""); err != nil {
				t.Error(err)
			}
		})
	}
}
