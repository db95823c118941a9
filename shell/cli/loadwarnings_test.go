package cli

import (
	"strings"
	"testing"
)

func TestDefaultsWithMissingFunctions(t *testing.T) {
	o := newOperator(t, 0)
	dump := writeFile(t, t.TempDir(), "dump.sql", `PRAGMA foreign_keys=OFF; BEGIN TRANSACTION;
		CREATE TABLE t(id DEFAULT (ulid()), a DEFAULT (hex(randomblob(4))), b DEFAULT 'f()', c DEFAULT "g()",
			d DEFAULT (vector32('[1]')));
		INSERT INTO t VALUES(1,2,3,4,5); COMMIT;`)
	for _, command := range []string{"sql -f ", "restore --yes "} {
		_, told := o.must(command + dump)
		if strings.Count(told, "warning:") != 1 || !strings.Contains(told, `"id": no such function: ulid`) {
			t.Errorf("%s: %s", command, told)
		}
		o.must(`sql -c "insert into t(id) values (2)"`)
		o.fails(`sql -c "insert into t(a) values (2)"`, exitFailed, "ulid")
	}
}

func TestImportWarnsOfIndentedJSON(t *testing.T) {
	o := newOperator(t, 0)
	for value, warns := range map[string]bool{"[\r\n  1\r\n]": true, "[1]": false} {
		file := writeFile(t, t.TempDir(), "t.json", "[{\n\"id\": \"a\\nb\",\n\"v\": "+value+"\n}]")
		if _, told := o.must(`sql -c ".import '` + file + `' t"`); strings.Contains(told, "json(") != warns {
			t.Errorf("%q: %s", value, told)
		}
	}
	o.prints(`sql -c "select count(distinct v) || count(distinct json(v)) from t"`, "21\n")
}
