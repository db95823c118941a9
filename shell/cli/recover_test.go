package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
)

// stoppedMember is like stopped, with a certificate.
func stoppedMember(t *testing.T, node raft.ID, entries raft.Index, voters ...raft.ID) (dir, segment string) {
	t.Helper()
	dir, segment = stopped(t, node, entries, voters...)
	authority, err := identity.NewAuthority([16]byte{1, 2})
	if err != nil {
		t.Fatal(err)
	}
	id, err := authority.NewIdentity(node)
	if err != nil {
		t.Fatal(err)
	}
	if err := id.Save(filepath.Join(dir, "tls")); err != nil {
		t.Fatal(err)
	}
	return dir, segment
}

func recovered(t *testing.T, answer string, wantCode int, args ...string) string {
	t.Helper()
	w := newWorld(append([]string{"recover"}, args...)...)
	if answer != "" {
		w.StdinTerminal, w.Stdin = true, strings.NewReader(answer)
	}
	return w.output(t, wantCode)
}

// TestRecoverCommand proves that recover prints the content of a copy and the effect of a recovery, that it changes
// nothing without a yes, and that it makes the node the only voter with one. A second recovery is not necessary.
func TestRecoverCommand(t *testing.T) {
	dir, _ := stoppedMember(t, 3, 10, 1, 2, 3)
	mustContain(t, recovered(t, "", 0, "--look", dir),
		"node        3, n3, 127.0.0.1:1, voter", "cluster     01020000000000000000000000000000, epoch 0",
		"hard state  term 2, vote for 1", "entries     1 to 10, the newest of term 2", "applied     0",
		"members     voters=[1 2 3], by entry 1", "most advanced: "+dir+", whose log ends with entry 10 of term 2",
		"1 of 3 voters are known, no majority: acknowledged writes may be missing if only these nodes had them:\nnode 1, node 2\n", "a recovery removes permanently: node 1, node 2", "no tls/ca.key")
	mustContain(t, recovered(t, "", 2, dir), "cannot be undone", "--yes")
	mustContain(t, recovered(t, "y\n", 1, dir), "Type yes to continue", "nothing was changed")
	if c, err := offline.Survey(dir); err != nil || c.Epoch != (identity.Epoch{}) || c.Last.Index != 10 {
		t.Errorf("the copy was changed: %+v, %v", c, err)
	}
	mustContain(t, recovered(t, "yes\n", 0, dir), "recovered: node 3 is the only member of the cluster, in epoch 1-",
		"with all entries up to 10", "start it:       rsqld --data "+dir)
	mustContain(t, recovered(t, "", 0, "--yes", dir), "entries     1 to 12, the newest of term 3", "members     voters=[3], by entry 11",
		"it is recovered already")
	if c, err := offline.Survey(dir); err != nil || c.Epoch.Number != 1 || c.Last.Index != 12 {
		t.Errorf("the copy was recovered twice: %+v, %v", c, err)
	}
}

// An older copy of the only voter must not use its indexes again, so it gets a recovery like any other.
func TestRecoverSoleVoter(t *testing.T) {
	dir, _ := stoppedMember(t, 3, 10, 3)
	mustContain(t, recovered(t, "", 2, dir), "it is the only voter: unless it is an older copy", "--yes")
	mustContain(t, recovered(t, "", 0, "--yes", dir), "recovered: node 3 is the only member of the cluster, in epoch 1-")
}

// The address of the archive is only advice, so a recovery does not need it.
func TestRecoverWithoutArchiveAddress(t *testing.T) {
	dir, _ := stoppedMember(t, 3, 10, 1, 2, 3)
	if err := os.Mkdir(filepath.Join(dir, "archive-address"), 0o700); err != nil {
		t.Fatal(err)
	}
	mustContain(t, recovered(t, "", 0, "--yes", dir), "the address of its archive is unknown", "recovered: node 3")
}

// TestRecoverSkip proves that recover --skip refuses an entry that is not in the log, and one that changes the members.
func TestRecoverSkip(t *testing.T) {
	dir, _ := stoppedMember(t, 3, 10, 1, 2, 3)
	mustContain(t, recovered(t, "", 1, "--yes", "--skip", "11", dir), "has no entry 11: it has 1 to 10")
	mustContain(t, recovered(t, "", 0, "--look", "--skip", "5", dir), "entry 5 is skipped: its changes are lost")
	mustContain(t, recovered(t, "", 1, "--yes", "--skip", "1", dir), "entry 1 cannot be skipped: it is not a command")
}

// TestRecoverRefuses proves that the error for a copy that cannot be used tells what to do.
func TestRecoverRefuses(t *testing.T) {
	mustContain(t, recovered(t, "", 2), "from which copy?")
	mustContain(t, recovered(t, "", 2, "--yes", "--look", "x"), "give one of them")
	mustContain(t, recovered(t, "", 1, t.TempDir()), "it has no node.json")
	dir, segment := stoppedMember(t, 3, 10, 1, 2, 3)
	damage(t, segment, "number 6")
	mustContain(t, recovered(t, "", 1, "--yes", dir), "no copy can be recovered from", "rsqld inspect "+dir, "--accept-loss")
	shorter, _ := stoppedMember(t, 2, 9, 1, 2, 3)
	mustContain(t, recovered(t, "", 1, "--yes", shorter, dir), dir+" had entries up to 10 (term 2) and cannot be used", "give only the other directories")
	mustContain(t, recovered(t, "", 1, "--look", shorter, shorter), "both belong to node 2")
}

// TestRecoverCompares proves how several copies are compared: which log is the longest, even if its node is
// quarantined, which entries the others lack, and which missing nodes may have had more.
func TestRecoverCompares(t *testing.T) {
	long, _ := stoppedMember(t, 3, 10, 1, 2, 3, 4, 5)
	short, _ := stoppedMember(t, 2, 8, 1, 2, 3, 4, 5)
	writeFile(t, long, "quarantine", "unreadable")
	unreadable, segment := stoppedMember(t, 4, 8, 1, 2, 3, 4, 5)
	if err := os.Remove(segment); err != nil {
		t.Fatal(err)
	}
	for _, dirs := range [][]string{{short, long, unreadable}, {unreadable, long, short}} {
		mustContain(t, recovered(t, "", 0, append(dirs, "--look")...),
			"most advanced: "+long+", whose log ends with entry 10 of term 2\n", short+" lacks 2 entries of it, 9 to 10\n",
			unreadable+" may have had more entries: its log cannot be read",
			"2 of 5 voters are known, no majority: acknowledged writes may be missing if only these nodes had them:\nnode 1, node 4, node 5\n",
			"its database is replaced by a copy of that of "+short)
	}
}
