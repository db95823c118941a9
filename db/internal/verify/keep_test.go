package verify

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/raft"
)

// If the databases cannot be kept, no directory remains that an operator could take for them.
func TestKeepFails(t *testing.T) {
	var log strings.Builder
	dir := &datadir.Dir{Path: t.TempDir()}
	databases, err := engine.OpenSet(engine.Config{Dir: dir.File("db"), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := databases.Apply([]raft.Entry{{ID: raft.EntryID{Index: 1, Term: 1}, Kind: raft.EntryNoop}}); err != nil {
		t.Fatal(err)
	}
	vf := &Verifier{dir: dir, databases: databases, log: slog.New(slog.NewTextHandler(&log, nil))}
	vf.keepDatabases(t.Context())
	if _, err := os.Stat(filepath.Join(dir.File(replacedDir), "default.sqlite")); err != nil {
		t.Errorf("%v: %s", err, &log)
	}
	if err := databases.Close(); err != nil {
		t.Fatal(err)
	}
	vf.keepDatabases(t.Context())
	if _, err := os.Stat(dir.File(replacedDir)); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(log.String(), "cannot keep") {
		t.Errorf("after a failure: %v: %s", err, &log)
	}
}
