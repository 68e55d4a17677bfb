package linux

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/go-cyborg/cyborg/nvme"
)

// Journal stores the state of an erase in a file. Each drive needs its own file.
type Journal struct{ Path string }

var _ nvme.Journal = Journal{}

// Load implements [nvme.Journal].
func (j Journal) Load() (a nvme.Attempt, err error) {
	text, err := os.ReadFile(j.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return a, nil
	}
	if err != nil {
		return a, err
	}
	if err := json.Unmarshal(text, &a); err != nil {
		return a, fmt.Errorf("%s is damaged; without the file the drive is erased from the beginning: %w", j.Path, err)
	}
	return a, nil
}

// Save implements [nvme.Journal].
func (j Journal) Save(a nvme.Attempt) error {
	text, err := json.Marshal(a)
	if err != nil {
		return err
	}
	return WriteFile(j.Path, text)
}

// Clear implements [nvme.Journal].
func (j Journal) Clear() error {
	if err := os.Remove(j.Path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return syncDirectory(filepath.Dir(j.Path))
}

// WriteFile atomically and durably replaces a file, with mode 0600. It uses path+".new" as a temporary file, so only
// one writer may run at a time.
func WriteFile(path string, text []byte) error {
	f, err := os.OpenFile(path+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	err = errors.Join(err, f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return syncDirectory(filepath.Dir(path))
}

func syncDirectory(path string) error {
	if runtime.GOOS == "windows" { // Windows cannot sync a directory
		return nil
	}
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
