package repl

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
)

// otherTables fills a table before it creates the one that it refers to.
const otherTables = `CREATE TABLE IF NOT EXISTS "animal"(id INTEGER PRIMARY KEY AUTOINCREMENT, ` +
	`owner REFERENCES keeper(id));
INSERT INTO "animal" VALUES(1,7);
CREATE TABLE keeper(id INTEGER PRIMARY KEY);
INSERT INTO keeper (id) VALUES(7);
ANALYZE "sqlite_master";
DELETE FROM "sqlite_sequence";
INSERT INTO "sqlite_sequence" VALUES('animal',5);
`

// restoreDump restores a text, and returns the output and the database that the cluster receives, or nil.
func restoreDump(t *testing.T, dump string) (told string, conn *sqlite.Conn) {
	t.Helper()
	r := &receiver{stdin: strings.NewReader(dump)}
	told, err := restoreShell(t, r, nil, ".restore --yes -")
	if err != nil {
		if r.wasUsed() {
			t.Errorf("%.30q is refused after %v", dump, r.asked)
		}
		return told, nil
	}
	if conn, err = sqlite.Open(writeFile(t, t.TempDir(), "received", r.file.String()), sqlite.Options{}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	})
	return told, conn
}

// TestRestoreOtherDumps proves that the dumps of Python, D1, DB Browser and SQLiteStudio give what plain SQLite makes
// of them.
func TestRestoreOtherDumps(t *testing.T) {
	for _, dump := range []string{
		"BEGIN TRANSACTION;\n" + otherTables + "COMMIT;\n",
		"PRAGMA defer_foreign_keys=TRUE;\n" + otherTables,
		"BEGIN TRANSACTION;\nDROP TABLE IF EXISTS animal;\n" + otherTables + "COMMIT;",
		"--\n-- File\n--\nPRAGMA foreign_keys = off;\nBEGIN TRANSACTION;\n" + otherTables +
			"COMMIT TRANSACTION;\nPRAGMA foreign_keys = on;\n",
		"PRAGMA synchronous=OFF;\n" + otherTables + "BEGIN; CREATE TABLE b(x); COMMIT; BEGIN; CREATE TABLE c(x); " +
			"END; PRAGMA user_version=3",
	} {
		told, conn := restoreDump(t, dump)
		if conn == nil {
			t.Fatalf("%.30q: %s", dump, told)
		}
		if got, want := dumped(t, conn), staged(t, dump); got != want {
			t.Errorf("%.30q gives\n%s\nwant\n%s", dump, got, want)
		}
	}
}

// TestRestorePythonVirtualTable proves that the rows which Python writes both for a virtual table and for its shadow
// tables are loaded once.
func TestRestorePythonVirtualTable(t *testing.T) {
	const create = "CREATE VIRTUAL TABLE f USING fts5(x)"
	original, _ := plainSQLite(t, create+"; INSERT INTO f VALUES('green tea')")
	dump := "BEGIN TRANSACTION;\nPRAGMA writable_schema=ON;\n" +
		"INSERT INTO sqlite_master(type,name,tbl_name,rootpage,sql)VALUES('table','f','f',0,'" + create + "');\n" +
		"INSERT INTO \"f\" VALUES('green tea');\n"
	for _, table := range []string{"f_config", "f_content", "f_data", "f_docsize", "f_idx"} {
		for i, sql := range []string{"SELECT sql FROM sqlite_schema WHERE name = '" + table + "'",
			"SELECT * FROM " + table} {
			err := Execute(t.Context(), original, driver.Request{SQL: sql}, func(row []any) {
				var values []string
				for _, value := range row {
					values = append(values, sqlLiteral(value))
				}
				dump += []string{plainText(row[0], ""), "INSERT INTO " + table + " VALUES(" +
					strings.Join(values, ",") + ")"}[i] + ";\n"
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	told, conn := restoreDump(t, dump+"PRAGMA writable_schema=OFF;\nCOMMIT;\n")
	if conn == nil {
		t.Fatal(told)
	}
	const search = "SELECT rowid, x FROM f('tea')"
	if got := (&plainCluster{t: t, conn: conn}).answer(search); got != original.answer(search) {
		t.Errorf("the search finds %s", got)
	}
}

// TestRestoreRefusesScripts proves that no incomplete dump and no other text replaces a database.
func TestRestoreRefusesScripts(t *testing.T) {
	for dump, want := range map[string]string{
		"BEGIN TRANSACTION;\n" + otherTables:                           "it ends without COMMIT",
		"BEGIN;\n" + otherTables + "BEGIN; CREATE TABLE b(x); COMMIT;": "a part of it is missing",
		"BEGIN;\n" + otherTables + "ROLLBACK;":                         "ends with ROLLBACK",
		otherTables + "INSERT INTO keeper VALUES(8)":                   "line 8 has no semicolon",
		otherTables + "INSERT INTO keeper VAL":                         "line 8: ",
		"BEGIN; COMMIT;":                                               "it creates no table",
		"PRAGMA defer_foreign_keys=TRUE;":                              "it creates no table",
		"INSERT INTO t VALUES(1);":                                     "no such table: t",
		"name,price\na,1\n":                                            ".import",
		"CREATE TABLE t(a); INSERT INTO t VALUES(-Inf);":               "by 9e999 and -9e999",
		"CREATE TABLE t(a); CREATE INDEX i ON t(fold(a));":             `the index "i" needs this function`,
	} {
		if told, conn := restoreDump(t, dump); conn != nil || !strings.Contains(told, want) {
			t.Errorf("%.30q: %s", dump, told)
		}
	}
}

// TestOtherDumpAsScript proves that the error of such a dump names the remedy, that the remedy works, and that other
// scripts do not get it.
func TestOtherDumpAsScript(t *testing.T) {
	const keeper, hint = "CREATE TABLE keeper(id INTEGER PRIMARY KEY);", "`rsqld restore FILE`"
	const orphan = "CREATE TABLE animal(owner REFERENCES keeper); INSERT INTO animal VALUES(7);"
	for script, hinted := range map[string]bool{
		"BEGIN TRANSACTION;\n" + otherTables + "COMMIT;":                    true,
		"PRAGMA defer_foreign_keys=TRUE;\n" + keeper + orphan:               true,
		keeper + "UPDATE keeper SET id = 1;" + orphan:                       false,
		keeper + "INSERT INTO keeper VALUES(1); INSERT INTO kept VALUES(1)": false,
	} {
		if told, err := newCluster(t).load(script, Options{}); err == nil || strings.Contains(told, hint) != hinted {
			t.Errorf("%s: %v, %s", script, err, told)
		}
	}
	if told, err := newCluster(t).load(frame(otherTables), Options{}); err != nil {
		t.Errorf("with the beginning that the hint names: %s", told)
	}
	c := newCluster(t)
	c.refuse = func(request driver.Request) error {
		if strings.HasPrefix(request.SQL, "INSERT") {
			return &driver.Error{Class: driver.ClassTooLarge, Message: "more than 100000 statements", Offset: -1}
		}
		return nil
	}
	if told, err := c.load("BEGIN;"+otherTables+"COMMIT;", Options{}); err == nil || !strings.Contains(told, hint) {
		t.Errorf("a large dump: %v, %s", err, told)
	}
}

// TestDumpHints proves that a dump which fails as a script gets the remedy for its failure, and that the one for
// foreign keys works for a dump with BEGIN.
func TestDumpHints(t *testing.T) {
	const keys = "BEGIN TRANSACTION;\n" + otherTables + "COMMIT;"
	for script, want := range map[string]string{
		keys: "begin it with `PRAGMA foreign_keys=OFF;`. If it has no BEGIN",
		"BEGIN; CREATE TABLE t(a); INSERT INTO t VALUES(Inf); COMMIT;": "by 9e999 and -9e999",
		"BEGIN; PRAGMA writable_schema=ON; COMMIT;":                    "R-tree tables, `rsqld restore FILE`",
	} {
		c := newCluster(t)
		c.refuse = func(request driver.Request) error {
			if strings.Contains(request.SQL, "writable_schema") {
				return &driver.Error{Class: driver.ClassSQL, Message: "not supported", Offset: -1}
			}
			return nil
		}
		if told, err := c.load(script, Options{}); err == nil || !strings.Contains(told, want) {
			t.Errorf("%s: %v, %s", script, err, told)
		}
	}
	if told, err := newCluster(t).load("PRAGMA foreign_keys=OFF;\n"+keys, Options{}); err != nil {
		t.Error(told)
	}
}

// TestDumpEncoding proves that a dump which is not UTF-8 gets one warning, when it is restored and when it is loaded.
func TestDumpEncoding(t *testing.T) {
	dump := frame("CREATE TABLE t(a);\nINSERT INTO t VALUES('M\xfcller');\nINSERT INTO t VALUES('\xe9');\n")
	restored, _ := restoreDump(t, dump)
	loaded, err := newCluster(t).load(dump, Options{})
	for _, told := range []string{restored, loaded} {
		if err != nil || strings.Count(told, ":4: the dump is not UTF-8") != 1 || strings.Count(told, "warning") != 1 {
			t.Errorf("%v: %s", err, told)
		}
	}
}

// TestDumpWithInvalidName proves that a dump with a name that is not UTF-8 is refused with a remedy.
func TestDumpWithInvalidName(t *testing.T) {
	told, err := newCluster(t).load(frame("CREATE TABLE t(Stra\xdfe);\nINSERT INTO t VALUES(1);\n"), Options{})
	if err == nil || !strings.Contains(told, `"t" is not UTF-8: convert the dump, or use`) {
		t.Errorf("%v: %s", err, told)
	}
}

// A dump is uploaded as it was built only if its statements have checked all that a cluster needs.
func TestFreshDumps(t *testing.T) {
	for dump, want := range map[string]bool{
		otherTables: true,
		"PRAGMA defer_foreign_keys=TRUE; PRAGMA user_version=3;" + otherTables:                                     true,
		"PRAGMA encoding='UTF-16le';" + otherTables:                                                                false,
		"PRAGMA main.ignore_check_constraints(1);" + otherTables:                                                   false,
		"DROP TABLE IF EXISTS t; CREATE TABLE t(a); INSERT INTO t VALUES(1);":                                      true,
		"CREATE TABLE t(a); INSERT INTO t VALUES(1); DROP TABLE IF EXISTS t; CREATE TABLE u(a);":                   false,
		"CREATE TABLE t(a); INSERT INTO t VALUES(1); UPDATE t SET a = NULL;":                                       false,
		"CREATE TABLE t(a); INSERT OR REPLACE INTO t VALUES(1);":                                                   false,
		"CREATE TABLE t(a UNIQUE ON CONFLICT REPLACE);":                                                            false,
		"CREATE TABLE t(a); CREATE TRIGGER r AFTER INSERT ON t BEGIN DELETE FROM t; END; INSERT INTO t VALUES(1);": false,
		"CREATE VIRTUAL TABLE f USING fts5(x);":                                                                    false,
		"CREATE TABLE t(a CHECK (a LIKE 'a%'));":                                                                   false,
	} {
		job := &restoreJob{source: "-", status: map[string]string{"arithmetic": sqlite.Newest.Arithmetic()}}
		progress := newProgress(io.Discard, false, time.Now, "restore", 0)
		err := job.executeDump(t.Context(), progress, strings.NewReader(dump), filepath.Join(t.TempDir(), "db"), nil)
		if err != nil || job.isFresh != want {
			t.Errorf("%.50q: isFresh is %t: %v", dump, job.isFresh, err)
		}
	}
}
