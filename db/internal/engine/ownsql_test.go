package engine

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/dump"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/restorefile"
	"github.com/rsqld/rsqld/db/sqlite"
)

// Tables with the names of all table-valued functions, and one with the most columns, disturb no work of the engine.
func TestSchemaLeavesOwnSQL(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.budget = model.UnlimitedBudget()
	schema := []string{"create table json_each(a)", "create table wide(c unique"}
	for i := range 1999 {
		schema[1] += fmt.Sprint(", c", i)
	}
	schema[1] += "); insert into wide(c) values (7); create virtual table f using fts5(a, content='')"
	for name := range strings.FieldsSeq(rowsOf(t, e, "pragma pragma_list")) {
		schema = append(schema, "create table pragma_"+name+"(a)")
	}
	l.must(e, schema...)
	for pragma, want := range map[string]string{
		"module_list": "fts5", "table_list(wide)": "main|wide|table|2000", "database_list": "0|main|main.sqlite",
	} {
		if got := rowsOf(t, e, "pragma "+pragma); !strings.Contains(got, want) {
			t.Errorf("pragma %s returns %q", pragma, got)
		}
	}
	l.verify("verify 1")
	l.apply(e)
	if v := verified(t, e, "verify 1"); v.Rows == 0 || e.Damage() != nil {
		t.Errorf("the verification is %+v, and the damage %v", v, e.Damage())
	}
	b, conn := backupOf(t, e)
	if _, err := restorefile.PrepareRestore(t.Context(), savedFile(t, b, b.Bytes), filepath.Join(t.TempDir(), "prepared")); err != nil {
		t.Error(err)
	}
	var script strings.Builder
	if err := dump.Write(t.Context(), conn, &script, dump.Options{}); err != nil {
		t.Fatal(err)
	}
	loaded := plainConn(t, ":memory:")
	if err := loaded.Exec(script.String()); err != nil {
		t.Fatal(err)
	}
	for _, copied := range []*sqlite.Conn{conn, loaded} {
		if got, err := model.QueryInt(copied, "select c from wide"); got != 7 || err != nil {
			t.Errorf("a copy has the value %d: %v", got, err)
		}
	}
}

// Open readers follow a schema in which version 4 has left a trigger on a shadow table.
func TestReadersFollowShadowTrigger(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, 4)
	l.must(e, `create virtual table f using fts5(a, content=''); create table g_content as select 1;
		create trigger r after insert on g_content begin select 1; end`)
	for _, change := range []string{"select 1", "alter table f rename to g", "create table t(a)"} {
		l.must(e, change)
		if got := rowsOf(t, e, "select * from g_content"); got != "1" || e.Damage() != nil {
			t.Errorf("after %s, the rows are %q, and the damage is %v", change, got, e.Damage())
		}
	}
}
