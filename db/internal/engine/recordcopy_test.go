package engine

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/changes"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/wire"
)

// copiedStatements are statements for the tables a, b and c. Many of them fail after some rows. Each # is a small number, and each
// @ the name of a savepoint.
var copiedStatements = []string{
	"insert into a(id, v) values(#, #), (#, #), (#, #)",
	"insert or fail into a(id, v) values(#, #), (#, #), (#, #)",
	"replace into a(id, v) values(#, #), (#, #)",
	"update a set v = v + # where id > #",
	"update or fail a set id = id + # where v < #",
	"delete from a where id % 3 = # % 3",
	"insert into b(k, v) values(cast(x'e4' as text) || #, #), (cast(x'f6' as text) || #, #.5)",
	"update b set v = nullif(v + 1, #)",
	"delete from b where v < #",
	"insert into c values(#), (#), (iif(# < 9, 'x', 1))",
	"delete from c where n < #",
	"alter table a add column d# real default #",
	"alter table b add column d# real default '#'",
	"create table new(id integer primary key, v unique); insert into new select id, v + # from a; drop table a; alter table new rename to a",
	"drop table if exists new",
	"savepoint @", "savepoint @", "savepoint @", "rollback to @", "rollback to @", "release @",
}

func randomStatement(r *rand.Rand) string {
	var text strings.Builder
	for _, c := range copiedStatements[r.IntN(len(copiedStatements))] {
		switch c {
		case '#':
			fmt.Fprint(&text, r.IntN(20))
		case '@':
			text.WriteString([]string{"s", "S", "ä", "Ä", "ſ"}[r.IntN(5)])
		default:
			text.WriteRune(c)
		}
	}
	return text.String()
}

// A plain SQLite database to which the events are applied has the rows of the database after each write. The row before each
// change is the one that the copy has, with the same types.
func TestChangesMakeCopy(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r, e, l := rand.New(rand.NewPCG(seed, 0)), openEngine(t, Config{}), newLog(t)
			plain, err := sqlite.Open(":memory:", sqlite.Options{Create: true})
			if err != nil {
				t.Fatal(err)
			}
			defer plain.Close()
			l.bootstrap(map[string]string{model.SettingKeepChanges: "1h"})
			from, failures := l.next(), 0
			l.must(e, `create table a(id integer primary key, v unique); create table b(k text primary key, v real not null) without rowid;
				create table c(n integer) strict`)
			for range 50 {
				history := writeRandomly(r, e, l, &failures)
				for _, event := range recorded(t, e, from) {
					mustHaveRow(t, plain, event)
					applyEvents(t, plain, [][]any{event})
				}
				from = l.next()
				for _, sql := range []string{"SELECT * FROM a ORDER BY id", "SELECT * FROM b ORDER BY k", "SELECT rowid, * FROM c ORDER BY rowid"} {
					var want packedRows
					if _, err := e.Query(t.Context(), model.SessionValues{}, sql, nil, &want); err != nil {
						t.Fatal(err)
					}
					if got := plainRows(t, plain, sql); string(got) != string(want) {
						t.Fatalf("%s after %q:\n got %q\nwant %q", sql, history, got, want)
					}
				}
			}
			if failures < 50 {
				t.Errorf("only %d statements have failed", failures)
			}
		})
	}
}

// writeRandomly applies a script or a transaction, and returns its statements.
func writeRandomly(r *rand.Rand, e *Engine, l *log, failures *int) (history []string) {
	if r.IntN(2) == 0 {
		history = []string{randomStatement(r), randomStatement(r)}[:1+r.IntN(2)]
		if l.run(e, strings.Join(history, "; ")).Err != nil {
			*failures++
		}
		return history
	}
	x := l.begin(e)
	for range 20 {
		history = append(history, randomStatement(r))
		if _, err := x.try(history[len(history)-1]); err != nil {
			*failures++
		}
	}
	x.finish()
	l.apply(e)
	return history
}

// mustHaveRow checks that the copy has the row before an update or a delete.
func mustHaveRow(t *testing.T, plain *sqlite.Conn, event []any) {
	t.Helper()
	if event[1] != changes.Update && event[1] != changes.Delete {
		return
	}
	var columns []string
	for _, name := range event[3].([]any) {
		columns = append(columns, name.(string))
	}
	all := plainRows(t, plain, fmt.Sprint("SELECT ", strings.Join(columns, ", "), " FROM ", event[2]))
	if !strings.Contains(string(all), string(wire.AppendRow(nil, event[5].([]any)))) {
		t.Fatalf("the copy lacks the row before %#v", event)
	}
}

func plainRows(t *testing.T, plain *sqlite.Conn, sql string) (all []byte) {
	t.Helper()
	err := model.Query(plain, sql, func(s *sqlite.Stmt) error {
		all = model.AppendRow(all, s, s.ColumnCount())
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}
