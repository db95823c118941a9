//go:build verify

package verify

import (
	"strconv"
	"strings"
	"testing"
)

// checkExecution checks that a node uses the execution version of the release. A later program may change to a newer
// one, unless cluster.upgrade is manual.
func (s *stores) checkExecution(t *testing.T, n *node) {
	t.Helper()
	if s.old.Execution == 0 {
		return
	}
	if got := n.status(t, "execution"); got != strconv.Itoa(s.old.Execution) {
		t.Errorf("the execution version is %s, want %d", got, s.old.Execution)
	}
}

// maxResultBytes is the value of a setting that execution version 2 does not have.
const maxResultBytes = "7654321"

// version3Rows selects everything that writeVersion3 stores.
const version3Rows = `
SELECT id, hex(v), distance FROM vectors ORDER BY id;
SELECT n, count(*) FROM listed GROUP BY n;`

// writeVersion3 executes statements that execution version 2 refuses, or executes with another result.
func (n *node) writeVersion3(t *testing.T) {
	t.Helper()
	n.run(t, "sql", "-c", `
CREATE TABLE IF NOT EXISTS vectors(id INTEGER PRIMARY KEY, v F32_BLOB(2), distance);
CREATE INDEX IF NOT EXISTS vectors_v ON vectors(libsql_vector_idx(v));
CREATE TABLE IF NOT EXISTS listed(n INTEGER) STRICT;
BEGIN CONCURRENT;
INSERT INTO vectors(v, distance) VALUES (vector('[3, 4]'), vector_distance_l2('[3, 4]', '[0, 0]'));
COMMIT;
INSERT INTO listed VALUES (1)`+strings.Repeat(", (2)", 3000)+`;
PRAGMA optimize`)
	n.refuses(t, "cannot store TEXT", "sql", "-c", "INSERT INTO listed VALUES (3), ('no number')")
}

// checkVersion3 checks the results of writeVersion3. The vector consists of 3 and 4 in IEEE 754, and the statement that
// has failed leaves no row.
func (n *node) checkVersion3(t *testing.T) {
	t.Helper()
	n.expect(t, "SELECT DISTINCT hex(v), distance FROM vectors", "0000404000008040,5.0")
	n.expect(t, "SELECT sum(n = 2) / sum(n = 1), max(n) FROM listed", "3000,2")
}
