package migrate_test

import (
	"database/sql"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/internal/node/migrate"
	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/shell/cli"
)

func open(t *testing.T, config db.Config) *db.Node {
	t.Helper()
	config.Listen, config.Logger = "127.0.0.1:0", slog.New(slog.DiscardHandler)
	n, err := db.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
	return n
}

// write expects that a node executes a write.
func write(t *testing.T, n *db.Node) {
	t.Helper()
	conn := sql.OpenDB(n.Connector())
	_, err := conn.Exec("INSERT INTO child VALUES (1, 'after the migration')")
	if err = errors.Join(err, conn.Close()); err != nil {
		t.Error(err)
	}
}

// A single node keeps its name, its settings and its join tokens, also those of entries that it had not applied.
func TestNodeStarts(t *testing.T) {
	stores := migrate.Unpack(t)
	dir := filepath.Join(stores, "single")
	if err := os.RemoveAll(filepath.Join(dir, "db")); err != nil {
		t.Fatal(err)
	}
	n := open(t, db.Config{Data: dir})
	write(t, n)
	settings := n.Status().Settings
	if n.Name() != "n1" || settings["sql.recursive_triggers"] != "on" || settings["sql.max_rows"] != "500" || settings["cluster.replace_after"] != "7m" {
		t.Errorf("node %q has the settings %v", n.Name(), settings)
	}
	open(t, db.Config{Data: t.TempDir(), Join: []string{n.Address()}, Token: "@" + filepath.Join(dir, "join-token"), Learner: true})
	// The sample's other token was valid for an hour. The node still knows it and its end.
	_, err := db.Open(t.Context(), db.Config{Data: t.TempDir(), Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
		Join: []string{n.Address()}, Token: "@" + filepath.Join(stores, "learner-token"), Learner: true})
	if err == nil || !strings.Contains(err.Error(), "the join token has expired") {
		t.Errorf("joining with an expired token: %v", err)
	}
}

func rsqld(t *testing.T, args ...string) string {
	t.Helper()
	var out strings.Builder
	e := cli.OS()
	e.Args, e.Stdout, e.Stderr, e.StdinTerminal = args, &out, &out, false
	if code := cli.Main(e); code != 0 {
		t.Fatalf("rsqld %q exits with %d:\n%s", args, code, &out)
	}
	return out.String()
}

// The command converts the most advanced node, once, and changes no other.
func TestCluster(t *testing.T) {
	stores := migrate.Unpack(t)
	n1, n2, n3 := filepath.Join(stores, "n1"), filepath.Join(stores, "n2"), filepath.Join(stores, "n3")
	before, first := migrate.Files(t, stores), migrate.Files(t, n1)
	if out := rsqld(t, "migrate", "--look", "--data", n1); !strings.Contains(out, "acknowledged writes may be missing") {
		t.Errorf("with one directory of three:\n%s", out)
	}
	if !maps.Equal(before, migrate.Files(t, stores)) {
		t.Error("--look has changed files")
	}
	if _, err := offline.Survey(filepath.Join(stores, "single")); err == nil || !strings.Contains(err.Error(), "rsqld migrate") {
		t.Errorf("a recovery reads an old directory: %v", err)
	}
	if out := rsqld(t, "migrate", "--yes", "--data", n1, "--data", n2, n3); !strings.Contains(out, "every acknowledged write is in this one") {
		t.Errorf("with all directories:\n%s", out)
	}
	done, err := offline.Migrate(t.Context(), []string{n1, n2, n3}, nil)
	if err != nil || !done.Current || done.Epoch.Number != 1 || !maps.Equal(first, migrate.Files(t, n1)) {
		t.Fatalf("the second migration: %+v, %v", done, err)
	}
	migrate.SameRows(t, done.Dir, filepath.Join(stores, "cluster.sqlite"))
	n := open(t, db.Config{Data: done.Dir})
	write(t, n)
	joined := open(t, db.Config{Data: t.TempDir(), Join: []string{n.Address()}, Token: "@" + filepath.Join(n1, "join-token"), Learner: true})
	if members := n.Members(); len(members) != 2 || joined.ID() <= n.ID() {
		t.Errorf("the members are %v", members)
	}
	rsqld(t, "nodes", "--addr", n.Address(), "--cred", filepath.Join(done.Dir, "admin.pem"))
}
