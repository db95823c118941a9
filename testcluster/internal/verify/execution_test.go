//go:build verify

package verify

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// checkExecution checks that a node uses the execution version of the release. A later program may change to a newer
// one, unless cluster.upgrade is manual.
func (n *node) checkExecution(t *testing.T, old programs) {
	t.Helper()
	if old.Execution == 0 {
		return
	}
	if got := n.status(t, "execution"); got != strconv.Itoa(old.Execution) {
		t.Errorf("the execution version is %s, want %d", got, old.Execution)
	}
}

// awaitUpgrade waits until a node uses the newest execution version. Each change of the version interrupts reads.
func (n *node) awaitUpgrade(t *testing.T) *node {
	t.Helper()
	n.awaitExecution(t, db.NewestExecution)
	return n
}

func (n *node) awaitExecution(t *testing.T, version int) {
	t.Helper()
	launch.Await(t, fmt.Sprint("execution version ", version), func() error {
		if got := n.status(t, "execution"); got != strconv.Itoa(version) {
			return fmt.Errorf("the node uses version %s", got)
		}
		return nil
	})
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
	n.Run(t, "sql", "-c", `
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

// version4Settings are settings that execution version 3 does not have.
var version4Settings = []string{"cluster.verify_interval=77h", "sql.foreign_keys.shop=on", "sql.long_jobs.shop=on"}

// version4Rows selects everything that writeVersion4 stores.
const version4Rows = `
SELECT rowid, * FROM altered ORDER BY rowid;`

// writeVersion4 executes statements that have another result in execution version 3. There, the index keeps the text
// 'email' for each row, and the table gets a check that its row violates.
func (n *node) writeVersion4(t *testing.T) {
	t.Helper()
	n.Run(t, "sql", "-c", `
PRAGMA foreign_keys=off; -- as in a dump, whose definitions may have strings in double quotes
DROP TABLE IF EXISTS altered;
CREATE TABLE altered(a, "false");
INSERT INTO altered(a) VALUES (5);
CREATE INDEX altered_email ON altered("email");
ALTER TABLE altered ADD email DEFAULT 'added'`)
	n.refuses(t, "rename the column", "sql", "-c", "ALTER TABLE altered ADD CHECK (a < 5)")
}

// checkVersion4 checks the results of writeVersion4, and version4Settings.
func (n *node) checkVersion4(t *testing.T) {
	t.Helper()
	n.expect(t, "SELECT a FROM altered INDEXED BY altered_email WHERE email = 'added'", "5")
	n.expect(t, "PRAGMA integrity_check(altered)", "ok")
	for _, setting := range version4Settings {
		name, want, _ := strings.Cut(setting, "=")
		if got := n.status(t, "setting."+name); got != want {
			t.Errorf("%s is %s, want %s", name, got, want)
		}
	}
}

// version5Rows selects everything that writeVersion5, writeVersion7, writeVersion8, writeVersion10, writeVersion11,
// writeVersion12 and writeLong store.
const version5Rows = `
SELECT rowid, what, quote(v) FROM switched ORDER BY rowid;`

// writeVersion5 stores results that depend on the switches of a session, and on the random key of an entry.
func (n *node) writeVersion5(t *testing.T) {
	t.Helper()
	n.Run(t, "sql", "-c", `
CREATE TABLE IF NOT EXISTS switched(what, v);
INSERT INTO switched VALUES ('secret', randomblob(16)), ('like', x'61' LIKE 'a');
PRAGMA like_blobs=on;
INSERT INTO switched VALUES ('like', x'61' LIKE 'a')`)
}

// checkVersion5 checks the results of writeVersion5.
func (n *node) checkVersion5(t *testing.T, execution int) {
	t.Helper()
	want := "0\n1"
	if execution >= 11 {
		want = "1"
	}
	n.expect(t, "SELECT DISTINCT v FROM switched WHERE what = 'like' ORDER BY v", want)
}

// version6Setting is a setting that execution version 5 does not have.
const version6Setting = "sql.quoted_strings.shop"

// version6Rows selects everything that writeVersion6 stores.
const version6Rows = `
SELECT rowid, * FROM referring ORDER BY rowid;
SELECT * FROM searched;`

// writeVersion6 executes statements that execution version 5 refuses: a series, a table rebuild with referring rows,
// and a search in a view.
func (n *node) writeVersion6(t *testing.T) {
	t.Helper()
	n.Run(t, "sql", "-c", `
CREATE TABLE IF NOT EXISTS rebuilt(id INTEGER PRIMARY KEY);
CREATE TABLE IF NOT EXISTS referring(id REFERENCES rebuilt ON DELETE CASCADE);
INSERT OR IGNORE INTO rebuilt SELECT value FROM generate_series(1, 3);
INSERT INTO referring SELECT id FROM rebuilt;
BEGIN;
CREATE TABLE new_rebuilt(id INTEGER PRIMARY KEY);
INSERT INTO new_rebuilt SELECT id FROM rebuilt;
DROP TABLE rebuilt;
ALTER TABLE new_rebuilt RENAME TO rebuilt;
COMMIT;
CREATE VIRTUAL TABLE IF NOT EXISTS phrases USING fts5(body);
CREATE VIEW IF NOT EXISTS searched AS SELECT body FROM phrases WHERE phrases MATCH 'red';
INSERT INTO phrases VALUES ('red fox'), ('blue jay')`)
}

// checkVersion6 checks the results of writeVersion6.
func (n *node) checkVersion6(t *testing.T) {
	t.Helper()
	n.expect(t, "SELECT sum(DISTINCT id) FROM referring", "6")
	n.expect(t, "SELECT DISTINCT body = 'red fox' FROM searched", "1")
}

// version7Setting is a setting that execution version 6 does not have.
const version7Setting = "cluster.remove_learners_after"

// writeVersion7 stores a value that depends on the type of a series, which is INTEGER only in execution version 7.
func (n *node) writeVersion7(t *testing.T) {
	t.Helper()
	n.Run(t, "sql", "-c", `
CREATE TABLE typed AS SELECT value FROM generate_series(1, 0);
INSERT INTO typed VALUES ('007');
INSERT INTO switched SELECT 'series', quote(value) FROM typed;
DROP TABLE typed`)
}

// checkVersion7 checks the results of writeVersion7 for the execution version that has executed it.
func (n *node) checkVersion7(t *testing.T, execution int) {
	t.Helper()
	want := "7"
	if execution > 7 {
		want = "007"
	}
	n.expect(t, "SELECT DISTINCT trim(v, '''') FROM switched WHERE what = 'series'", want)
}

// writeVersion8 stores UUIDs, which execution version 7 lacks. A later program must compute the same ones from the log.
func (n *node) writeVersion8(t *testing.T) {
	t.Helper()
	const insert = "INSERT INTO switched VALUES ('uuid', uuid4()), ('uuid', uuid7()), ('uuid', uuid7());"
	n.Run(t, "sql", "-c", insert+"BEGIN CONCURRENT;"+insert+insert+"COMMIT")
}

// checkVersion8 checks the results of writeVersion8. The 15th character of a UUID is its version.
func (n *node) checkVersion8(t *testing.T) {
	t.Helper()
	n.expect(t, "SELECT DISTINCT substr(v, 15, 1) FROM switched WHERE what = 'uuid' ORDER BY 1", "4\n7")
}

// writeVersion10 executes statements that execution version 11 refuses, or executes with another result: a drop that
// deletes the rows of a child, and a string in double quotes. A later program must get the old results from the log.
func (n *node) writeVersion10(t *testing.T) {
	t.Helper()
	n.Run(t, "sql", "-c", `
CREATE TABLE dropped(id INTEGER PRIMARY KEY);
CREATE TABLE cascaded(id REFERENCES dropped ON DELETE CASCADE);
INSERT INTO dropped VALUES (1);
INSERT INTO cascaded VALUES (1);
DROP TABLE dropped;
INSERT INTO switched SELECT 'children', count(*) FROM cascaded;
DROP TABLE cascaded;
INSERT INTO switched VALUES ('quoted', "text")`)
}

// checkVersion10 checks the results of writeVersion10.
func (n *node) checkVersion10(t *testing.T) {
	t.Helper()
	n.expect(t, "SELECT DISTINCT v FROM switched WHERE what IN ('children', 'quoted') ORDER BY v", "0\ntext")
}

// writeVersion11 stores results of LIKE that execution version 12 does not have: in a session that skips blobs, in a
// definition, and from a search that misses a blob. A later program must get the old results from the log.
func (n *node) writeVersion11(t *testing.T) {
	t.Helper()
	n.Run(t, "sql", "-c", `
CREATE TABLE code(code TEXT PRIMARY KEY);
CREATE TABLE coded(code, name TEXT COLLATE NOCASE, matches AS (name LIKE 'ab%'));
CREATE INDEX coded_name ON coded(code, name);
PRAGMA like_blobs=off;
INSERT INTO code VALUES ('2');
INSERT INTO coded VALUES ('2', 'abc'), ('2', x'6162');
INSERT INTO switched SELECT 'skipped', sum(matches) + sum(name LIKE 'ab%') FROM coded;
PRAGMA like_blobs=on;
INSERT INTO switched SELECT 'missed', count(*) FROM code JOIN coded ON coded.code = code.code
	WHERE code.code = 2 AND name LIKE 'ab%';
DROP TABLE coded;
DROP TABLE code`)
}

// checkVersion11 checks the results of writeVersion11.
func (n *node) checkVersion11(t *testing.T) {
	t.Helper()
	n.expect(t, "SELECT DISTINCT what, v FROM switched WHERE what IN ('missed', 'skipped') ORDER BY v", "missed,1\nskipped,2")
}

// writeVersion12 stores results that execution version 11 does not have: casefold, and LIKE on a blob in a definition
// and after the one pragma that is ignored.
func (n *node) writeVersion12(t *testing.T) {
	t.Helper()
	n.Run(t, "sql", "-c", `
CREATE TABLE folded(name, matches AS (name LIKE 'ab%'));
INSERT INTO folded(name) VALUES (x'6162');
PRAGMA like_blobs=false;
INSERT INTO switched SELECT 'uniform', (matches + (name LIKE 'ab%')) || casefold('ÄB') FROM folded;
DROP TABLE folded`)
}

// checkVersion12 checks the results of writeVersion12.
func (n *node) checkVersion12(t *testing.T) {
	t.Helper()
	n.expect(t, "SELECT DISTINCT v FROM switched WHERE what = 'uniform'", "2äb")
}

// checkIncident checks that an incident of the release remains after its cause is gone.
func (s *stores) checkIncident(t *testing.T, current programs) {
	s.copy(t, s.file(stopped), s.node.Data)
	check(t, os.RemoveAll(s.node.Data+".archive"))
	check(t, os.Mkdir(s.node.Data+".archive", 0o700))
	n, want := s.start(t, s.old), ""
	launch.Await(t, "an incident", func() error {
		want = n.Run(t, "incidents")
		if !strings.Contains(want, "restarted_archive") {
			return fmt.Errorf("the incidents are %q", want)
		}
		return nil
	})
	n.awaitArchive(t)
	n.Kill()
	n = s.start(t, current)
	defer n.Kill()
	sameLines(t, "incidents", n.Run(t, "incidents"), want)
}

// writeLong executes a write with so many steps that it is rehearsed on any machine.
func (n *node) writeLong(t *testing.T) {
	t.Helper()
	n.Run(t, "sql", "-c", `WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 400000)
INSERT INTO switched SELECT 'long', sum(i) FROM c`)
}

// checkLong checks the result of writeLong in the database default, and that it has given the change feed format 2.
func (n *node) checkLong(t *testing.T) {
	t.Helper()
	n.expect(t, "SELECT v FROM switched WHERE what = 'long'", "80000200000")
	sameLines(t, "format of the change feed", readFile(t, filepath.Join(n.Data, "db", "changes", "format")), "2\n")
}
