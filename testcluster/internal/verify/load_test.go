//go:build verify

package verify

import (
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// wholeWrites selects the writes of the load that have taken effect once and completely, including their trigger.
const wholeWrites = `SELECT id FROM load JOIN mirror USING (id) WHERE t = 'row ' || id AND r = id / 4.0 AND hex(b) = printf('00%02X', id % 256)
	AND (SELECT n FROM counter) = (SELECT count(*) FROM load) AND (SELECT n FROM counter) = (SELECT count(*) FROM mirror)`

// load is a process that writes until its input is closed.
type load struct {
	*launch.Process
	input io.Closer
}

func startLoad(t *testing.T, p programs, dsn string) load {
	command := exec.Command(p.user, "load", dsn)
	input, err := command.StdinPipe()
	check(t, err)
	return load{launch.Spawn(t, command), input}
}

// acknowledged returns the ids of the writes that have succeeded.
func (l load) acknowledged(t *testing.T) (ids []string) {
	t.Helper()
	for line := range strings.Lines(l.Log.String()) {
		if id, complete := strings.CutSuffix(line, "\n"); complete && id != "" && strings.Trim(id, "0123456789") == "" {
			ids = append(ids, id)
		}
	}
	return ids
}

// awaitWrites waits for a number of further writes.
func (l load) awaitWrites(t *testing.T, count int) {
	t.Helper()
	want := len(l.acknowledged(t)) + count
	l.Await(t, "writes", func() error {
		if have := len(l.acknowledged(t)); have < want {
			return fmt.Errorf("%d of %d are acknowledged", have, want)
		}
		return nil
	})
}

// checkWrites checks that a node has the writes with the given ids.
func (n *node) checkWrites(t *testing.T, ids []string) {
	t.Helper()
	stored := map[string]bool{}
	for id := range strings.FieldsSeq(n.Run(t, "sql", "--level", "linearizable", "-c", wholeWrites)) {
		stored[id] = true
	}
	for _, id := range ids {
		if !stored[id] {
			t.Fatalf("write %s of %d acknowledged ones is missing or incomplete at %s", id, len(ids), n.Data)
		}
	}
}
