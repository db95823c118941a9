package testcluster_test

import (
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/machine"
)

const module = "github.com/rsqld/rsqld"

// floors lists the layers from the top, each with its folders. A package belongs to the longest folder that contains
// it. It may import the packages of this folder, and those of lower layers.
var floors = [][]string{
	{".", "docs"},
	{"shell"},
	{"testcluster"},
	// The embedded node, and what programs put around it.
	{"db/rsqldtest"},
	{"db", "db/httpapi", "db/standin"},
	{"db/offline"},
	// The parts of a node.
	{"db/internal/node"},
	{"db/archive", "db/control", "db/restore"},
	// The client and the engine know nothing of each other.
	{"db/driver", "db/internal/engine"},
	// The network, the runtime of Raft, and the files and formats.
	{"transport", "raft/replica", "snapshot", "db/dump"},
	{"db/internal/changes", "db/datadir"},
	{"db/internal/durable"},
	{"db/internal/command", "db/sqlite", "raft/wal", "transport/identity"},
	{"transport/wire"},
	// The consensus core.
	{"raft"},
	// Libraries that know neither a node nor the engine.
	{"db/internal/memory", "db/internal/metric", "db/userfile", "db/watch"},
	{"db/internal"},
	{"db/sqltext"},
}

// doors lists external packages that only some packages may import.
var doors = map[string][]string{
	"modernc.org/": {"db/sqlite", "db/sqlite/internal/hook", "testcluster/conformance", "testcluster/internal/oracle"},

	"github.com/quic-go/quic-go":   {"transport", "testcluster/whole"},
	"github.com/spf13/pflag":       {"shell/cli"},
	"github.com/peterh/liner":      {"shell/internal/repl", "shell/cli"},
	"github.com/jedib0t/go-pretty": {"shell/internal/repl", "shell/cli", "testcluster/terminal"},
	"github.com/prometheus/":       {"db/httpapi"},
	"github.com/minio/":            {"db/archive/s3"},
	"github.com/aws/":              {"db/archive/s3"},
	"github.com/KimMachineGun/":    {"db/internal/memory"},
}

// goList returns the output of go list.
func goList(t *testing.T, args ...string) string {
	t.Helper()
	machine.DependOnSource()
	out, err := exec.Command("go", append([]string{"list"}, args...)...).Output()
	if err != nil {
		t.Fatalf("go list %q: %v", args, err)
	}
	return string(out)
}

// TestFloors proves that every package imports only what floors and doors permit, and that the consensus core imports
// only the standard library.
func TestFloors(t *testing.T) {
	out := goList(t, "-f", `{{.ImportPath}} {{join .Imports " "}}`, module+"/...")
	unused := slices.Concat(floors...)
	for line := range strings.Lines(out) {
		fields := strings.Fields(line)
		pkg := path.Clean("." + strings.TrimPrefix(fields[0], module))
		folder, _ := folderOf(pkg)
		unused = slices.DeleteFunc(unused, func(f string) bool { return f == folder })
		for _, imported := range fields[1:] {
			checkImport(t, pkg, imported)
		}
	}
	if len(unused) > 0 {
		t.Errorf("the folders %v have no package", unused)
	}
}

// folderOf returns the folder of a package in floors, and the index of its layer.
func folderOf(pkg string) (folder string, depth int) {
	for folder = pkg; ; folder = path.Dir(folder) {
		if depth := slices.IndexFunc(floors, func(f []string) bool { return slices.Contains(f, folder) }); depth >= 0 {
			return folder, depth
		}
	}
}

func checkImport(t *testing.T, pkg, imported string) {
	t.Helper()
	folder, depth := folderOf(pkg)
	if ours, is := strings.CutPrefix(imported, module+"/"); is {
		if other, below := folderOf(ours); other != folder && below <= depth {
			t.Errorf("%s imports %s, but %s is not below %s: see floors in this test", pkg, ours, other, folder)
		}
		return
	}
	if host, _, _ := strings.Cut(imported, "/"); strings.Contains(host, ".") && folder == "raft" {
		t.Errorf("%s imports %s: the consensus core may import only the standard library", pkg, imported)
	}
	for prefix, importers := range doors {
		if strings.HasPrefix(imported, prefix) && !slices.Contains(importers, pkg) {
			t.Errorf("%s imports %s, which only %v may import", pkg, imported, importers)
		}
	}
}

// TestDriverNeedsNoSQLite proves that a program with only the driver and package control downloads no SQLite. `go mod tidy` also follows the tests of
// the packages that the driver imports.
func TestDriverNeedsNoSQLite(t *testing.T) {
	list := func(args ...string) []string { return strings.Fields(goList(t, append([]string{"-deps"}, args...)...)) }
	ours := slices.DeleteFunc(list(module+"/db/driver", module+"/db/control"), func(name string) bool { return !strings.HasPrefix(name, module) })
	if slices.ContainsFunc(list(append([]string{"-test"}, ours...)...), func(name string) bool { return strings.HasPrefix(name, "modernc.org/") }) {
		t.Errorf("one of these packages or its tests import SQLite: %v", ours)
	}
}

// TestDriverLinksNoQUIC proves that an application with only the driver contains neither QUIC nor SQLite.
func TestDriverLinksNoQUIC(t *testing.T) {
	packages := strings.Fields(goList(t, "-deps", module+"/db/driver"))
	if !slices.Contains(packages, "crypto/tls") {
		t.Fatalf("the driver imports only %v", packages)
	}
	for _, name := range packages {
		if strings.HasPrefix(name, "github.com/quic-go/") || strings.HasPrefix(name, "modernc.org/") {
			t.Errorf("the driver imports %s", name)
		}
	}
}

// TestClientModules proves that the driver and the drop-in replacements bring no further module into a program.
func TestClientModules(t *testing.T) {
	const format = "{{with .Module}}{{if not .Main}}{{.Path}}{{end}}{{end}}"
	const want = "github.com/planetscale/vtprotobuf golang.org/x/sys golang.org/x/text google.golang.org/protobuf"
	used := strings.Fields(goList(t, "-deps", "-f", format,
		module+"/db/driver", module+"/db/control", module+"/db/standin"))
	slices.Sort(used)
	if got := strings.Join(slices.Compact(used), " "); got != want {
		t.Errorf("the clients use the modules %s, want %s", got, want)
	}
}

// TestProgramLinksNoTesting proves that rsqld demo, which uses this package, brings no test helpers into the program.
func TestProgramLinksNoTesting(t *testing.T) {
	packages := strings.Fields(goList(t, "-deps", module))
	if !slices.Contains(packages, module+"/db") {
		t.Fatalf("the program imports only %v", packages)
	}
	if slices.Contains(packages, "testing") {
		t.Error("the program imports package testing")
	}
}
