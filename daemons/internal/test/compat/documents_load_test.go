package compat_test

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

// withoutDocuments lists the directories whose JSON is left out of documentsFile. Every other package is included, also a new one.
var withoutDocuments = []string{
	// Tests, benchmarks and demonstrations.
	"bench", "examples", "daemons/internal/cmd/standalone/demo", "daemons/internal/drivers/driverstest",
	"daemons/internal/hostrecord/hostrecordtest", "daemons/internal/store/storetest", "daemons/internal/test",
	"internal/benchreport", "nvme/nvmesim", "rpc/transporttest",

	// The formats of other programs, which are tested against those programs and their recordings.
	"client", "daemons/internal/api", "daemons/internal/logging", "daemons/internal/openstack", "reconcile/placement",
}

// listedPackage is a package as go list prints it.
type listedPackage struct {
	Name, ImportPath, Dir string
	Export                string // the file with its compiled types
	GoFiles               []string
}

// checkedPackage is the source of a package with its types, including the unexported ones.
type checkedPackage struct {
	*types.Package

	files []*ast.File
	info  *types.Info
}

// loadDocumentPackages type-checks the packages of valuesTree that may store or send a document.
func loadDocumentPackages(t *testing.T) (packages []checkedPackage) {
	t.Helper()

	paths := strings.Fields(string(runGo(t, "list", "./...")))
	paths = slices.DeleteFunc(paths, func(path string) bool { return isWithin(path, withoutDocuments) })
	listed := listCompiledPackages(t, paths)

	positions := token.NewFileSet()
	imports := newImporter(positions, listed)

	for _, path := range paths {
		var files []*ast.File
		for _, name := range listed[path].GoFiles {
			file, err := parser.ParseFile(positions, filepath.Join(listed[path].Dir, name), nil, parser.SkipObjectResolution)
			testutil.Must(t, err)

			files = append(files, file)
		}

		packages = append(packages, checkTypes(t, path, positions, files, imports))
	}

	return packages
}

// listCompiledPackages compiles some packages, and returns them and their dependencies by import path.
func listCompiledPackages(t *testing.T, paths []string) map[string]listedPackage {
	t.Helper()

	arguments := append([]string{"list", "-deps", "-export", "-json=ImportPath,Dir,Export,GoFiles"}, paths...)
	output := json.NewDecoder(bytes.NewReader(runGo(t, arguments...)))

	listed := map[string]listedPackage{}
	for output.More() {
		var p listedPackage
		testutil.Must(t, output.Decode(&p))

		listed[p.ImportPath] = p
	}

	return listed
}

func newImporter(positions *token.FileSet, listed map[string]listedPackage) types.Importer {
	openExport := func(path string) (io.ReadCloser, error) { return os.Open(listed[path].Export) }
	return importer.ForCompiler(positions, "gc", openExport)
}

func checkTypes(t *testing.T, path string, positions *token.FileSet, files []*ast.File, imports types.Importer) checkedPackage {
	t.Helper()

	info := &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{},
		Uses:  map[*ast.Ident]types.Object{},
	}

	config := types.Config{Importer: imports}
	checked, err := config.Check(path, positions, files, info)
	testutil.Must(t, err)

	return checkedPackage{Package: checked, files: files, info: info}
}

// isWithin reports whether a package is in or below one of the module's directories.
func isWithin(importPath string, directories []string) bool {
	return slices.ContainsFunc(directories, func(dir string) bool { return strings.HasPrefix(importPath+"/", module+"/"+dir+"/") })
}
