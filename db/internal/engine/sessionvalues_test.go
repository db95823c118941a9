package engine

import (
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// session returns the values of a session in a test.
func session(foreignKeys bool) *model.SessionValues {
	return &model.SessionValues{ForeignKeys: foreignKeys}
}

// rebuilt makes a table anew as migration tools do, and makes rows that its loss by a cascade would take along.
const (
	rebuilt = `create table p(id integer primary key, price int); create table c(p references p on delete cascade);
		insert into p values(1, 2); insert into c values(1), (1)`
	rebuild = `create table p_new(id integer primary key, price real); insert into p_new select * from p; drop table p; alter table p_new rename to p`
)

// Each entry is executed with the values of its own session, whatever the entry before it was, in whatever batch, also when
// the batch is repeated because of an entry that ends it.
func TestSessionOfEntry(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 100} {
		e := openEngine(t, Config{})
		l := newLog(t)
		l.bootstrap(nil)
		l.script(rebuilt + "; create table k(a unique on conflict rollback); insert into k values(1)")
		want := []error{nil, nil}
		for i := range 20 {
			l.session = []*model.SessionValues{nil, session(false), session(true)}[i%3]
			l.script("insert into c values(99)")
			want = append(want, nil)
			if i%3 != 1 {
				want[len(want)-1] = &sqlite.Error{Extended: model.CodeForeignKey}
			}
			if i%5 == 4 {
				l.script("insert into k values(1)")
				want = append(want, &sqlite.Error{Extended: 2067})
			}
		}
		for applied := 0; applied < len(l.entries); applied = int(e.Applied()) {
			results, err := e.set.Apply(l.entries[applied:min(applied+size, len(l.entries))])
			if err != nil {
				t.Fatal(err)
			}
			for i, r := range results {
				code := 0
				if expected, is := want[applied+i].(*sqlite.Error); is {
					code = expected.Extended
				}
				if r.(*model.Result).Extended != code {
					t.Errorf("batches of %d: entry %d came to %v, want the code %d", size, applied+i+1, r.(*model.Result).Err, code)
				}
			}
		}
	}
}

// PRAGMA foreign_keys acts within a script, from the next statement on, and the result has the new values of the session: also if a
// later statement fails, and when the same write comes again.
func TestForeignKeysInScript(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, rebuilt)
	l.session = session(true)
	id := sessionID(l.passed.Age, 1)
	for i, test := range []struct {
		sql   string
		after *model.SessionValues
		fails bool
	}{
		{"select 1", nil, false},
		{"pragma foreign_keys=off; " + rebuild + "; pragma foreign_keys=on", &model.SessionValues{ForeignKeys: true,
			LastInsertRowID: 1, Changes: 1, TotalChanges: 1,
			Switches: sqlite.SuspendedKeys}, false},
		{"pragma foreign_keys=off; insert into c values(99); select * from c", &model.SessionValues{
			Switches: sqlite.SuspendedKeys, LastInsertRowID: 3, Changes: 1, TotalChanges: 1}, false},
		{"pragma foreign_keys=off; delete from p; insert into absent values(1)", &model.SessionValues{
			Switches: sqlite.SuspendedKeys, Changes: 1, TotalChanges: 1}, true},
		{"insert into absent values(1); pragma foreign_keys=off", nil, true},
	} {
		for range 2 {
			l.numbered(id, uint64(i+1), test.sql)
			r := l.one(e)
			if fmt.Sprint(r.Session) != fmt.Sprint(test.after) || (r.Err != nil) != test.fails {
				t.Errorf("%s: %v, %v; want %v", test.sql, r.Session, r.Err, test.after)
			}
		}
	}
	if got := rowsOf(t, e, "select (select group_concat(p) from c), (select count(*) from p)"); got != "1,1,99|1" {
		t.Errorf("the tables hold %s", got)
	}
}

// A transaction and a pinned snapshot have the values of their session; PRAGMA foreign_keys does nothing in them, without an
// error, also behind a savepoint. What is committed does what it did.
func TestForeignKeysInTransaction(t *testing.T) {
	t.Parallel()
	for _, on := range []bool{true, false} {
		e := openEngine(t, Config{})
		l := newLog(t)
		l.bootstrap(nil)
		l.must(e, rebuilt)
		l.session = session(on)
		want := map[bool]string{true: "1", false: "0"}[on]
		x := l.begin(e)
		for _, sql := range []string{"pragma foreign_keys", "pragma foreign_keys=off; pragma foreign_keys", "pragma foreign_keys=on; select * from pragma_foreign_keys",
			"savepoint s; pragma foreign_keys=off; pragma foreign_keys"} {
			if got := x.must(sql); got != want {
				t.Errorf("%t: %q gives %s", on, sql, got)
			}
		}
		x.must("delete from p")
		left := map[bool]string{true: "0", false: "2"}[on]
		if got := x.must("select count(*) from c"); got != left {
			t.Errorf("%t: the transaction sees %s rows", on, got)
		}
		steps, err := x.Finish(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		l.command(&commandpb.Command{Body: &commandpb.Command_Transaction{Transaction: steps}})
		if r := l.one(e); r.Err != nil || rowsOf(t, e, "select count(*) from c") != left {
			t.Errorf("%t: committed with %v, %s rows", on, r.Err, rowsOf(t, e, "select count(*) from c"))
		}
		pin, err := e.Pin(t.Context(), *session(on))
		if err != nil {
			t.Fatal(err)
		}
		for _, sql := range []string{"pragma foreign_keys=off", "pragma foreign_keys=on", "pragma foreign_keys"} {
			var got rows
			if _, err := pin.Query(t.Context(), sql, nil, &got); err != nil || sql == "pragma foreign_keys" && got.String() != want {
				t.Errorf("%t: %s on a snapshot: %s, %v", on, sql, got.String(), err)
			}
		}
		if err := pin.Close(); err != nil {
			t.Error(err)
		}
	}
}

// A reader shows each session its own value, however they take turns on one connection.
func TestForeignKeysOnReader(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{MaxReaders: 1})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, rebuilt)
	for _, on := range []bool{true, false, false, true} {
		for _, sql := range []string{"pragma foreign_keys", "select foreign_keys from pragma_foreign_keys"} {
			var queried, quick rows
			_, err := e.Query(t.Context(), *session(on), sql, nil, &queried)
			_, failed := e.Quick(*session(on), sql, nil, &quick)
			if want := map[bool]string{true: "1", false: "0"}[on]; err != nil || failed != nil || queried.String() != want || quick.String() != want {
				t.Errorf("%t: %s gives %s and %s, %v, %v", on, sql, queried.String(), quick.String(), err, failed)
			}
		}
		if _, err := e.Query(t.Context(), *session(on), "pragma foreign_keys=off", nil, new(rows)); err != nil {
			t.Error(err)
		}
	}
}

// spellings are ways to write the value of a PRAGMA.
var spellings = []string{
	"=on", "=off", "=0", "=1", "=no", "=yes", "=true", "=false", "='off'", "='ON'", `="no"`, "(0)", "(on)", "('yes')", " = OFF ", "=2", "=256", "=257", "=-1", "=+1", "=-0",
	"=1.5", "=0.5", "=0x10", "=0x100", "=0x", "=full", "=extra", "=banana", "=''", "=' on'", "='1x'", "='0x1g'", "=00001", "=2147483648", "=99999999999", "=1_0", "=null", "= -- c\n off",
	"='0x80000001'", "='0x000000000000001'", "='٣'",
}

// PRAGMA foreign_keys means in each spelling what it means to SQLite, in an entry and in a text that is classified, and what
// SQLite refuses is refused.
func TestForeignKeysSpelling(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	plain, err := sqlite.Open(":memory:", sqlite.Options{Create: true})
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Close()
	for _, before := range []string{"on", "off"} {
		for _, name := range []string{"foreign_keys", "FOREIGN_KEYS", "main.foreign_keys", `"foreign_keys"`} {
			for _, value := range spellings {
				sql := "pragma " + name + value
				if err := plain.Exec("pragma foreign_keys=" + before); err != nil {
					t.Fatal(err)
				}
				refused := plain.Exec(sql)
				r := l.run(e, "pragma foreign_keys="+before, sql, "pragma foreign_keys")
				after := e.NewSessionValues()
				if r.Session != nil {
					after = *r.Session
				}
				pieces, err := e.Classify(t.Context(), sql)
				if (refused != nil) != (r.Err != nil) || (refused != nil) != (err != nil) {
					t.Errorf("%q: SQLite says %v, an entry %v, Classify %v", sql, refused, r.Err, err)
				}
				if refused != nil {
					continue
				}
				if want := plain.ForeignKeys(); after.ForeignKeys != want || *pieces[0].ForeignKeys != want || pieces[0].Class != model.Read {
					t.Errorf("%q: SQLite has %t, an entry %t, Classify %t", sql, want, after.ForeignKeys, *pieces[0].ForeignKeys)
				}
			}
		}
	}
}
