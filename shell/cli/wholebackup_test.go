package cli

import (
	"os"
	"strings"
	"testing"
)

func TestScriptsKeepCarriageReturns(t *testing.T) {
	o := newOperator(t, 0)
	const script = "BEGIN TRANSACTION;\nCREATE TABLE t(v);\nINSERT INTO t VALUES('a\r\nb\rc');\nCOMMIT;\n"
	for _, text := range []string{script, "PRAGMA foreign_keys=OFF;\n" + script} {
		path := writeFile(t, t.TempDir(), "d.sql", text)
		for _, command := range []string{"sql -f ", "sql --all-databases -f ", "restore --yes "} {
			o.must(command + path)
			o.prints(`sql -c "select hex(v) from t; drop table t"`, "610D0A620D63\n")
		}
	}
}

func TestHugeManifestAndJournal(t *testing.T) {
	o, dir := newOperator(t, 0), t.TempDir()
	path := writeFile(t, dir, "manifest.json", "")
	if err := os.Truncate(path, 129<<20); err != nil {
		t.Fatal(err)
	}
	o.fails("restore --all --yes "+dir, 1, "too large")
	o.fails(`sql --all-databases -c "select 1" --journal `+path, 2, "too large")
}

func TestRestoreAllIntoReusedName(t *testing.T) {
	o, dir := newOperator(t, 0), t.TempDir()
	o.withDatabases("ann")
	o.must(`sql --database ann -c "create virtual table f using fts5(x); insert into f values('a'); analyze"`)
	o.must("user add ann --database ann")
	o.must("backup --all " + dir)
	restore := "restore --all --yes " + dir
	refuses := func(o operator) {
		t.Helper()
		mustContain(t, o.command(restore).output(t, 1), "ann: failed: the name belongs to another database now")
	}

	// A restore gives the database a new id, and can be repeated.
	o.must("database drop ann --yes")
	o.must(restore)
	o.must(`sql --database ann -c "delete from t"`)
	o.must(restore)

	o.must("database drop ann --yes")
	o.must("database create ann")
	refuses(o)
	o.must(`sql --database ann -c "create table own(x)"`)
	refuses(o)

	o.must("database drop ann --yes")
	for _, o := range []operator{o, newOperator(t, 0)} {
		o.must("database create ann")
		next := o.token("user add ann --database ann")
		refuses(o)
		o.fails("sql"+next+readName, 1, "no such table")
		_, said := o.must(restore + " --same-owner")
		mustContain(t, said, "will read its rows: ann")
		o.must("sql" + next + ` -c "delete from t"`)
		o.must(restore) // the flag is needed once
		o.prints("sql"+next+readName, "ann\n")
	}
}

func TestRestoreAllRefreshesStaging(t *testing.T) {
	source, staging := newOperator(t, 0), newOperator(t, 0)
	dir := t.TempDir()
	refresh := func() *world {
		source.must("backup --all --force " + dir)
		return staging.command("restore --all --yes " + dir)
	}
	source.withDatabases("ann", "bob")
	refresh().output(t, 0)
	own := staging.token("user add tester --database ann")
	source.must(`sql --database ann -c "update t set x = 'later'"`)
	refresh().output(t, 0)
	staging.prints("sql"+own+readName, "later\n")

	source.must("database drop ann --yes")
	source.withDatabases("ann")
	mustContain(t, refresh().output(t, 1), "ann: failed: the name belongs to another database now")

	for i, line := range []string{"nodes", "database drop bob --yes"} {
		staging.must(line)
		if status, _ := staging.must("sql -c .status"); strings.Count(status, "restore.origin.") != 2-i {
			t.Errorf("the status after %s is\n%s", line, status)
		}
	}
}

func TestNameIsReusedDuringRestore(t *testing.T) {
	o := newOperator(t, 0)
	o.withDatabases("ann")
	w := o.command("restore --all --yes " + savedFrom(o))
	w.connect = func(t target) (cluster, error) {
		c, err := connect(t)
		return intercepted{c, func(database string) {
			if database == "ann" {
				o.must("database drop ann --yes")
				o.must("database create ann")
			}
		}}, err
	}
	mustContain(t, w.output(t, 1), "has taken the name during the restore")
	o.fails("sql --database ann"+readName, 1, "no such table")
}

func TestArchiveRestoreRefusesStdout(t *testing.T) {
	newOperator(t, 0).fails("archive restore -o - "+fileURL(t.TempDir()), 2, "cannot write to stdout")
}

func TestOwnBackupEndsOrigin(t *testing.T) {
	o, other := newOperator(t, 0), newOperator(t, 0)
	other.withDatabases("ann")
	o.must("database create ann")
	own, foreign := "restore --all --yes "+savedFrom(o), "restore --all --yes "+savedFrom(other)
	o.must(foreign)
	o.must(own)
	tenant := o.token("user add tenant --database ann")
	mustContain(t, o.command(foreign).output(t, 1), "ann: failed: the name belongs to another database now")
	o.fails("sql"+tenant+readName, 1, "no such table")
}
