package restorefile

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// edited returns statements that change the schema, but no row and no entry of an index.
func edited(object, from, to string) string {
	return fmt.Sprintf(`pragma writable_schema=on;
		update sqlite_schema set sql = replace(sql, '%s', '%s') where name = '%s';`, from, to, object)
}

func TestWarningsHideNoDamage(t *testing.T) {
	const rows = `create table t(note text, mail, former); create index i on t(former);
		with n(i) as (select 1 union all select i + 1 from n limit 300)
		insert into t select iif(i > %d, '1', null), i, iif(i = 250, 0, i) from n; create table u as select '{' a;`
	const wrongText = "create virtual table f using fts5(a); insert into f values('a'); update f_content set c0 = 'b';"
	nulls, failing := edited("t", "text", "not null"), edited("u", "(a)", "(a check (json(a)))")
	for name, warning := range map[string]string{
		"NULL":                  nulls,
		"CHECK":                 edited("t", "text", "check (note not null)"),
		"a failing CHECK":       edited("t", "text", "check (json(ifnull(note, char(123))))"),
		"NULL, a failing CHECK": nulls + failing,
	} {
		for _, count := range []int{1, 5, 150} {
			intact := fmt.Sprintf(rows, count)
			if accepted(t, intact+warning) == "" {
				t.Errorf("%s in %d rows gives no warning", name, count)
			}
			for _, damage := range []string{edited("i", "former", "mail"), wrongText} {
				err := CheckRestorable(t.Context(), plainFile(t, intact+damage+warning), model.Newest())
				if err == nil || !strings.Contains(err.Error(), "index") && !strings.Contains(err.Error(), "fts5") {
					t.Errorf("%s in %d rows, after %s: %v", name, count, damage, err)
				}
			}
		}
	}
}
