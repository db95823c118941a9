package cli

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// stopped creates the data directory of a stopped node with a number of entries in its log.
func stopped(t *testing.T, id raft.ID, entries raft.Index, voters ...raft.ID) (dir, segment string) {
	t.Helper()
	dir = t.TempDir()
	cluster := [16]byte{1, 2}
	node := fmt.Sprintf(`{"format":1,"cluster":"%x","node":%d,"name":"n%[2]d","address":"127.0.0.1:1"}`, cluster, id)
	writeFile(t, dir, "node.json", node)
	w, err := wal.Create(wal.Options{Dir: filepath.Join(dir, "wal"), Cluster: cluster, Node: id, Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	configuration, err := raft.Configuration{Voters: voters}.AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := raft.Index(1); i <= entries; i++ {
		entry := raft.Entry{ID: raft.EntryID{Term: 1 + raft.Term(i)/8, Index: i}, Data: fmt.Appendf(nil, "entry number %d", i)}
		if i == 1 {
			entry.Kind, entry.Data = raft.EntryConfiguration, configuration
		}
		hard := raft.HardState{Term: entry.ID.Term, Vote: 1}
		if err := w.Append(&raft.Write{HardState: hard, Entries: []raft.Entry{entry}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Mark(); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return dir, filepath.Join(dir, "wal", "0000000000000001-0000000000000000.wal")
}

// damage flips a bit of an entry.
func damage(t *testing.T, segment, entry string) {
	t.Helper()
	content, err := os.ReadFile(segment)
	if err != nil {
		t.Fatal(err)
	}
	content[bytes.Index(content, []byte(entry))] ^= 1
	if err := os.WriteFile(segment, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

func inspected(t *testing.T, wantCode int, args ...string) string {
	t.Helper()
	return newWorld(append([]string{"inspect"}, args...)...).output(t, wantCode)
}

// TestInspect proves that inspect prints the content of a log. For a damaged log it also prints the damage and the
// effect of a start, with exit code 1. It changes nothing.
func TestInspect(t *testing.T) {
	dir, segment := stopped(t, 3, 10, 1, 2, 3)
	mustContain(t, inspected(t, 0, dir), "log of node 3, cluster 0102",
		"0000000000000001-0000000000000000.wal  1 to 10  10       262144  complete",
		"entries     1 to 10", "terms       1 from 1 on, 2 from 8 on", "hard state  term 2, vote for 1",
		"members     voters=[1 2 3], by entry 1", "torn        0 bytes", "damage      none", "The start uses this log.")

	damage(t, segment, "number 6")
	before, err := os.ReadFile(segment)
	if err != nil {
		t.Fatal(err)
	}
	mustContain(t, inspected(t, 1, dir), "262144  damaged", "entries     1 to 5\n", "entries     7 to 10",
		"the log is damaged: 0000000000000001-0000000000000000.wal at offset", "entries from 6 to 7",
		"without loss if the database has applied entry 6", "the other\nvoters send the missing entries")
	after, err := os.ReadFile(segment)
	if err != nil || !bytes.Equal(before, after) {
		t.Errorf("inspect changed the log, %v", err)
	}

	dir, segment = stopped(t, 3, 10, 3)
	damage(t, segment, "number 6")
	mustContain(t, inspected(t, 1, dir), "this node is the only voter: restore a backup, or see --accept-loss")
	if err := os.WriteFile(segment, make([]byte, 262144), 0o600); err != nil {
		t.Fatal(err)
	}
	mustContain(t, inspected(t, 1, dir), "The start fails", "the header is damaged", "rsqld remove 3")
}

// TestInspectRefuses proves that inspect explains why it refuses a directory that is not that of a stopped node.
func TestInspectRefuses(t *testing.T) {
	mustContain(t, inspected(t, 2), "no directory given")
	mustContain(t, inspected(t, 2, "--yes", "x"), "--yes requires --accept-loss")
	empty := t.TempDir()
	mustContain(t, inspected(t, 1, empty), "is not the data directory of a node: it has no node.json")
	if names, err := os.ReadDir(empty); err != nil || len(names) > 0 {
		t.Errorf("inspect made %v, %v", names, err)
	}
	dir, segment := stopped(t, 3, 10, 3)
	if err := os.Remove(segment); err != nil {
		t.Fatal(err)
	}
	mustContain(t, inspected(t, 1, dir), "there is no log in")
}

// TestAcceptLoss proves that only --yes or the answer yes accepts the loss. The log is then complete and ends before
// the lost entries.
func TestAcceptLoss(t *testing.T) {
	dir, segment := stopped(t, 3, 10, 3)
	damage(t, segment, "number 6")
	mustContain(t, inspected(t, 2, "--accept-loss", dir), "cannot be undone", "--yes")
	ask := func(answer string, wantCode int) string {
		w := newWorld("inspect", "--accept-loss", dir)
		w.StdinTerminal, w.Stdin = true, strings.NewReader(answer)
		return w.output(t, wantCode)
	}
	mustContain(t, ask("y\n", 1), "Type yes to continue", "nothing was changed")
	mustContain(t, ask("", 1), "nothing was changed")
	mustContain(t, inspected(t, 1, dir), "damaged")
	mustContain(t, ask("yes\n", 0), "The log now contains the entries 1 to 5. The entries after them are lost, up to entry 10.")
	mustContain(t, inspected(t, 0, dir), "entries     1 to 5", "damage      none", "no longer needed")
	mustContain(t, inspected(t, 0, "--accept-loss", "--yes", dir), "Nothing is missing, and nothing was changed.")
}
