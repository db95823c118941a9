package cli

import (
	"os"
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
