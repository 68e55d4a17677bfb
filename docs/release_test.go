package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestRecordedDataIsExcludedFromModule checks that each directory of recordings has its own go.mod. Recordings make up
// much of the repository, and the go.mod keeps them out of the module that importers download.
func TestRecordedDataIsExcludedFromModule(t *testing.T) {
	t.Parallel()
	found := 0
	err := filepath.WalkDir("..", func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		if filepath.Base(filepath.Dir(name)) != "testdata" || d.Name() != "vectors" && d.Name() != "releases" {
			return nil
		}
		found++
		text, err := os.ReadFile(filepath.Join(name, "go.mod"))
		if want := "module " + module + filepath.ToSlash(strings.TrimPrefix(name, "..")) + "\n"; !strings.HasSuffix(string(text), want) {
			t.Errorf("%s needs a go.mod that ends with %q: %v", name, want, err)
		}
		return filepath.SkipDir
	})
	if err != nil {
		t.Fatal(err)
	}
	if found == 0 {
		t.Error("no recorded data was found")
	}
}
