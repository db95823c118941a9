//go:build verify

package verify

import (
	"debug/buildinfo"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/release"
)

// insertMatches stores a digit for each expression: 0 in Unicode 15, and 1 in Unicode 17. Unicode 16 has added the
// letter U+10D50, the digit U+10D40, and U+A7CB as the capital of U+0264. Unicode 17 has added the ideograph U+323B0,
// and has moved U+0295 from the category Ll to Lo.
const insertMatches = `INSERT INTO matches VALUES (concat(
	char(0x10D50) REGEXP '\pL', char(0x10D40) REGEXP '\p{Nd}', char(0xA7CB) REGEXP '(?i)\x{264}',
	char(0x323B0) REGEXP '\p{Han}', char(0x295) REGEXP '\p{Lo}'))`

const inUnicode15, inUnicode17 = "00000", "11111"

// TestToolchains proves that the checkout continues the results of a release, whichever Go has built that. Release 0.4.0
// took Unicode from its Go, so its clusters must keep that edition.
func TestToolchains(t *testing.T) {
	if testing.Short() {
		t.Skip("-short omits the builds with another toolchain")
	}
	t.Parallel()
	checkout := filepath.Join(t.TempDir(), "checkout")
	check(t, release.Build(root, ".", checkout))
	for _, test := range []struct {
		version   string
		toolchain release.Toolchain
		want      string
	}{
		{"0.4.0", release.Unicode15, inUnicode15}, {"0.4.0", release.Unicode17, inUnicode17},
		{"0.10.0", release.Unicode15, inUnicode15}, // the last release that the older Go builds
	} {
		r := release.All[slices.IndexFunc(release.All, func(r release.Release) bool { return r.Version == test.version })]
		t.Run(fmt.Sprint(r, " with ", test.toolchain), func(t *testing.T) {
			t.Parallel()
			c := startMatching(t, builtWith(t, r, test.toolchain), test.want)
			c.checkStores(t, checkout)
			c.kill(t) // these releases are upgraded with a stop
			c.start(t, checkout)
			c.roll(t, checkout)
			c.checkJoin(t, checkout)
			c.check(t, c.nodes[0].archive.restore(t, checkout))
		})
	}
}

// builtWith returns the program of a release, and checks that the toolchain has built it.
func builtWith(t *testing.T, r release.Release, toolchain release.Toolchain) string {
	t.Helper()
	program, err := r.ProgramWith(toolchain)
	check(t, err)
	info, err := buildinfo.ReadFile(program)
	check(t, err)
	sameLines(t, "version of Go", info.GoVersion, toolchain.String())
	return program
}

// matching is a cluster with an archive, whose writes are insertMatches.
type matching struct {
	nodes []*node
	// want is the result of each write, and writes is their number.
	want   string
	writes int
}

func startMatching(t *testing.T, rsqld, want string) *matching {
	first := newNode(t, rsqld)
	first.archive = &archive{dir: first.Data + ".archive"}
	c := &matching{nodes: startCluster(t, first), want: want}
	first.awaitArchive(t) // its snapshot comes first, so that a restore executes all writes
	first.Run(t, "sql", "-c", "CREATE TABLE matches(digits TEXT)")
	c.write(t)
	return c
}

// write writes through each node, alone and in a transaction, and checks the copy of each.
func (c *matching) write(t *testing.T) {
	t.Helper()
	for _, n := range c.nodes {
		n.Run(t, "sql", "-c", insertMatches+"; BEGIN; "+insertMatches+"; COMMIT")
		c.writes += 2
	}
	for _, n := range c.nodes {
		c.check(t, n)
	}
}

// check checks the rows that a node has computed.
func (c *matching) check(t *testing.T, n *node) {
	t.Helper()
	got := n.Run(t, "sql", "--level", "linearizable", "-c", "SELECT digits, count(*) AS n FROM matches GROUP BY 1")
	sameLines(t, "matches of "+n.Program, got, fmt.Sprintf("digits,n\n%s,%d\n", c.want, c.writes))
}

// checkStores lets a program restore the archive, and continue the data directories after all nodes were killed.
// The cluster then returns to its former programs and state.
func (c *matching) checkStores(t *testing.T, rsqld string) {
	first := c.nodes[0]
	first.awaitArchive(t)
	former, writes, saved := first.Program, c.writes, filepath.Join(t.TempDir(), "saved")
	c.kill(t)
	copyDir(t, first.Beside("."), saved)
	c.check(t, first.archive.restore(t, rsqld))
	c.start(t, rsqld)
	c.awaitUpgrade(t)
	c.write(t)
	c.kill(t)
	copyDir(t, saved, first.Beside("."))
	c.writes = writes
	c.start(t, former)
}

func (c *matching) kill(t *testing.T) {
	for _, n := range c.nodes {
		n.Kill()
	}
}

func (c *matching) start(t *testing.T, rsqld string) {
	for _, n := range c.nodes {
		n.Program = rsqld
		n.launch(t)
	}
	for _, n := range c.nodes {
		n.AwaitSuccess(t, "health", "--ready")
	}
}

func (c *matching) awaitUpgrade(t *testing.T) {
	for _, n := range c.nodes {
		n.awaitUpgrade(t)
	}
}

// roll gives the nodes a program one by one. The cluster writes while each of them follows, and while it leads.
func (c *matching) roll(t *testing.T, rsqld string) {
	for i, n := range slices.Backward(c.nodes) {
		n.Stop(t)
		n.Program = rsqld
		n.start(t)
		if i == 0 {
			c.awaitUpgrade(t)
		}
		c.write(t)
		n.AwaitSuccess(t, "transfer", filepath.Base(n.Data))
		c.write(t)
	}
	c.nodes[0].Run(t, "verify")
	c.nodes[0].verifyArchive(t)
}

// checkJoin adds a learner with a program.
func (c *matching) checkJoin(t *testing.T, rsqld string) {
	first := c.nodes[0]
	learner := first.sibling(t, filepath.Base(rsqld))
	learner.Program = rsqld
	c.check(t, learner.join(t, first, filepath.Join(first.Data, "join-token"), "--learner"))
}
