package testcluster_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/rsqld/rsqld"

// floors assigns each package to a layer. A package may import only packages of lower layers.
var floors = map[string]int{
	"":                           100, // main
	"/docs":                      96,
	"/docs/examples/client":      96,
	"/docs/examples/embedded":    96,
	"/docs/examples/notes":       95,
	"/shell/cli":                 91,
	"/shell/repl":                90,
	"/shell/console":             90,
	"/testcluster/suites":        81,
	"/testcluster":               80,
	"/testcluster/sim":           79,
	"/testcluster/terminal":      5,
	"/testcluster/machine":       5,
	"/testcluster/history":       78,
	"/testcluster/whole":         79,
	"/db/rsqldtest":              71,
	"/db":                        70,
	"/db/httpapi":                70,
	"/db/archive":                65,
	"/db/archive/s3":             66,
	"/db/archive/archivepb":      5,
	"/db/offline":                65,
	"/db/httpapi/rqlite":         62,
	"/db/control":                61,
	"/db/restore":                61,
	"/db/httpapi/hrana":          62,
	"/db/standin":                61,
	"/db/driver":                 60,
	"/db/engine":                 61,
	"/db/internal/engine":        60,
	"/snapshot":                  50,
	"/db/dump":                   50,
	"/transport":                 50,
	"/raft/replica":              50,
	"/db/datadir":                45,
	"/db/changes":                45,
	"/db/sqlite":                 40,
	"/db/command":                40,
	"/transport/wire":            40,
	"/transport/identity":        40,
	"/raft/wal":                  40,
	"/transport/wire/field":      30,
	"/raft":                      30,
	"/raft/tracker":              20,
	"/raft/quorum":               10,
	"/db/internal/node/survey":   62,
	"/db/sqltext":                5,
	"/db/userfile":               6,
	"/shell/internal/textfile":   7,
	"/shell/internal/tabular":    6,
	"/db/internal/node/logqueue": 63,
	"/db/internal/descriptors":   5,
	"/db/internal/size":          5,
	"/db/memory":                 5,
	"/db/metric":                 6,
	"/db/watch":                  6,
	"/db/command/commandpb":      6,
	"/transport/wire/sqlpb":      5,
	"/transport/wire/peerpb":     6,
	"/transport/wire/joinpb":     6,

	"/testcluster/conformance":       81,
	"/testcluster/internal/oracle":   81,
	"/testcluster/internal/formats":  5,
	"/testcluster/internal/release":  5,
	"/testcluster/internal/orders":   5,
	"/testcluster/internal/pick":     5,
	"/testcluster/internal/standins": 5,
	"/testcluster/internal/harness":  81,
	"/testcluster/internal/process":  82,
	"/testcluster/internal/figures":  83,
	"/testcluster/clients/rqlite":    81,

	"/db/httpapi/internal/stateless": 61,
	"/db/sqltext/internal/compared":  5,
	"/db/driver/internal/balance":    5,
	"/db/driver/internal/nodetest":   5,
	"/db/sqlite/internal/hook":       5,
	"/db/httpapi/internal/pieces":    61,
	"/db/httpapi/internal/shape":     61,

	"/shell/internal/wholefile": 41,
	"/shell/internal/backupdir": 62,

	"/shell/internal/clusterbackup": 63,

	"/transport/client":           50,
	"/transport/internal/sqlconn": 45,
	"/transport/internal/names":   40,

	"/db/internal/engine/model":       51,
	"/db/internal/engine/policy":      52,
	"/db/internal/engine/indexcheck":  52,
	"/db/internal/engine/verdict":     52,
	"/db/internal/engine/system":      53,
	"/db/internal/engine/writer":      54,
	"/db/internal/engine/files":       55,
	"/db/internal/engine/restorefile": 56,
	"/db/internal/engine/room":        56,
	"/db/internal/engine/read":        57,
	"/db/internal/engine/checkpoint":  58,
	"/db/internal/engine/txn":         58,
	"/db/internal/engine/rehearsal":   59,

	"/db/internal/node/admin":     69,
	"/db/internal/node/report":    68,
	"/db/internal/node/member":    67,
	"/db/internal/node/session":   67,
	"/db/internal/node/trust":     66,
	"/db/internal/node/verify":    66,
	"/db/internal/node/store":     65,
	"/db/internal/node/longwrite": 64,
	"/db/internal/node/heal":      64,
	"/db/internal/node/access":    64,
	"/db/internal/node/join":      64,
	"/db/internal/node/cluster":   63,
	"/db/internal/node/incident":  63,
	"/db/internal/node/migrate":   62,
	"/db/internal/node/task":      62,
	"/db/internal/node/measure":   62,
	"/db/internal/node/disk":      62,
	"/db/internal/node/pipe":      62,
	"/db/internal/node/fault":     61,

	"/db/internal/rows":     4,
	"/db/internal/usage":    3,
	"/db/internal/share":    4,
	"/db/internal/durable":  41,
	"/db/internal/spelling": 5,
	"/db/internal/vector":   6,
	"/db/internal/regex":    6,
	"/db/internal/ucd":      5,
}

// doors lists external packages that only some packages may import.
var doors = map[string][]string{
	"modernc.org/":                 {"/db/sqlite", "/db/sqlite/internal/hook", "/testcluster/conformance", "/testcluster/internal/oracle"},
	"github.com/quic-go/quic-go":   {"/transport", "/testcluster/whole"},
	"github.com/spf13/pflag":       {"/shell/cli"},
	"github.com/peterh/liner":      {"/shell/repl", "/shell/cli"},
	"github.com/jedib0t/go-pretty": {"/shell/repl", "/shell/cli", "/testcluster/terminal"},
	"github.com/prometheus/":       {"/db/httpapi"},
	"github.com/minio/":            {"/db/archive/s3"},
}

// TestFloors proves that every package imports only packages of lower layers, that the consensus core imports only the
// standard library, and that external libraries are imported only by the packages in doors.
func TestFloors(t *testing.T) {
	out, err := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .Imports " "}}`, module+"/...").Output()
	if err != nil {
		t.Fatalf("listing imports: %v", err)
	}
	for line := range strings.Lines(string(out)) {
		fields := strings.Fields(line)
		room := strings.TrimPrefix(fields[0], module)
		floor, known := floors[room]
		if !known {
			t.Errorf("package %q has no layer: add it to floors in this test, see docs/contributing/internals.md",
				room)
			continue
		}
		for _, imported := range fields[1:] {
			checkImport(t, room, floor, imported)
		}
	}
}

func checkImport(t *testing.T, room string, floor int, imported string) {
	t.Helper()
	if below, ours := strings.CutPrefix(imported, module); ours {
		if floors[below] >= floor {
			t.Errorf("%s (layer %d) imports %s (layer %d)", room, floor, below, floors[below])
		}
		return
	}
	outside := strings.Contains(strings.SplitN(imported, "/", 2)[0], ".")
	if outside && (room == "/raft" || room == "/raft/tracker" || room == "/raft/quorum") {
		t.Errorf("%s imports %s: the consensus core may import only the standard library", room, imported)
	}
	for prefix, rooms := range doors {
		if strings.HasPrefix(imported, prefix) && !slices.Contains(rooms, room) {
			t.Errorf("%s imports %s, which only %v may import", room, imported, rooms)
		}
	}
}

// TestDriverNeedsNoSQLite proves that a program with only the driver and package control downloads no SQLite. `go mod tidy` also follows the tests of
// the packages that the driver imports.
func TestDriverNeedsNoSQLite(t *testing.T) {
	list := func(args ...string) []string {
		out, err := exec.Command("go", append([]string{"list", "-deps"}, args...)...).Output()
		if err != nil {
			t.Fatalf("listing imports: %v", err)
		}
		return strings.Fields(string(out))
	}
	ours := slices.DeleteFunc(list(module+"/db/driver", module+"/db/control"), func(name string) bool { return !strings.HasPrefix(name, module) })
	if slices.ContainsFunc(list(append([]string{"-test"}, ours...)...), func(name string) bool { return strings.HasPrefix(name, "modernc.org/") }) {
		t.Errorf("one of these packages or its tests import SQLite: %v", ours)
	}
}
