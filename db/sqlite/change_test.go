package sqlite

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// changedRow formats one side of a change as SQL's quote() formats each value.
func changedRow(t *testing.T, change *Change, side func(ChangedColumn) (Value, error)) string {
	var values []string
	for _, column := range change.Table().Columns {
		v, err := side(column)
		if err != nil {
			t.Errorf("%s: %v", column.Name, err)
		}
		values = append(values, map[Type]string{
			Null: "NULL", Integer: fmt.Sprint(v.Int), Float: fmt.Sprintf("%.1f", v.Float),
			Text: fmt.Sprintf("'%s'", v.Bytes), Blob: fmt.Sprintf("X'%X'", v.Bytes),
		}[v.Type])
	}
	return strings.Join(values, ",")
}

// The changes that the hook reports lead to the rows that a query returns.
func TestChangeHook(t *testing.T) {
	for _, kind := range []string{"", "WITHOUT ROWID"} {
		c := inMemory(t)
		mustExec(t, c, "CREATE TABLE t(id INTEGER PRIMARY KEY, twice AS (2 * id), a UNIQUE) "+kind)
		mustExec(t, c, "INSERT INTO t VALUES(1, 'old'); ALTER TABLE t ADD b REAL DEFAULT 3; CREATE TEMP TABLE other(a)")
		const query = "SELECT ifnull(group_concat(id || ',' || quote(a) || ',' || quote(b), ' ' ORDER BY id), '') FROM t"
		rows := []string{ask(t, c, query)}
		c.SetChangeHook(func(change *Change) {
			if !change.IsMain() {
				return
			}
			if change.Op != OpInsert {
				before := changedRow(t, change, change.Before)
				rows = slices.DeleteFunc(rows, func(row string) bool { return row == before })
			}
			if change.Op != OpDelete {
				rows = append(rows, changedRow(t, change, change.After))
			}
		})
		c.ClearCache()
		for _, sql := range []string{
			"INSERT INTO t VALUES(2, x'00ff', 1.5), (3, '', NULL), (4, x'', 2.5)",
			"INSERT INTO other VALUES(1)",
			"UPDATE t SET id = 5, b = 0.5 WHERE id = 1",
			"REPLACE INTO t VALUES(2, 'old', NULL)",
			"DELETE FROM t",
		} {
			mustExec(t, c, sql)
			slices.Sort(rows)
			if got, want := strings.Join(rows, " "), ask(t, c, query); got != want {
				t.Fatalf("%s %s: got %s, want %s", kind, sql, got, want)
			}
		}
		c.SetChangeHook(nil)
		if mustExec(t, c, "INSERT INTO t(id) VALUES(1)"); len(rows) > 0 {
			t.Errorf("a removed hook has received %v", rows)
		}
	}
}
