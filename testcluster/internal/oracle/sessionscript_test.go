package oracle

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// sessionTables are the tables of a session script. The view shows whether legacy_alter_table was on when its table was renamed.
const sessionTables = `create table parent(id integer primary key, v);
	create table child(p references parent on delete cascade);
	create table owner(id integer primary key, v);
	create table pet(o references owner on delete set null);
	create table journal(entry);
	create table one(a);
	create view viewer as select * from one;
	insert into parent(id) values(1), (2), (3), (4); insert into child select id from parent;
	insert into owner(id) values(1), (2); insert into pet select id from owner`

// sessionScript is what a program sends in one session.
type sessionScript []text

// text is the statements that a program sends at once. Only the last one may return rows.
type text []spelled

// spelled is a statement in lower case, and with random line breaks, comments and letter case.
type spelled struct{ plain, sql string }

func (s spelled) reads() bool {
	return strings.HasPrefix(s.plain, "select") || strings.HasPrefix(s.plain, "pragma") && !strings.ContainsAny(s.plain, "=(")
}

func (s spelled) setsPragma() bool {
	return strings.HasPrefix(s.plain, "pragma") && !s.reads()
}

func (t text) reads() bool { return t[len(t)-1].reads() }

func (t text) String() string {
	var b strings.Builder
	for _, s := range t {
		b.WriteString(s.sql + ";")
	}
	return b.String()
}

// sessionWriter writes a script. It follows the transaction roughly, so that most statements are valid.
type sessionWriter struct {
	*rand.Rand
	script     sessionScript
	joins      int // of ten statements, so many join the text before them
	open       bool
	savepoints []string
	renamed    bool
}

func newSessionWriter(seed uint64) *sessionWriter {
	w := &sessionWriter{Rand: rand.New(rand.NewPCG(seed, 0))}
	w.joins = []int{0, 4, 7}[seed%3]
	return w
}

// generateSession returns a script that changes and uses all state of a session.
func generateSession(seed uint64) sessionScript {
	w := newSessionWriter(seed)
	for range 15 + w.IntN(20) {
		w.add(w.statement())
	}
	if w.open && w.IntN(8) > 0 {
		w.add("commit")
	}
	w.add("insert into journal values( last_insert_rowid() )")
	return w.script
}

// generateMigration returns a script that rebuilds two tables to which others refer. No transaction outlasts its text.
func generateMigration(seed uint64) sessionScript {
	w := newSessionWriter(seed)
	w.add(w.setPragma("foreign_keys", false))
	for _, table := range []string{"parent", "owner"} {
		successor := w.oneOf("__new_", "new_") + table
		rebuild := []string{
			"create table " + successor + " (id integer primary key, v default 0)", "insert into " + successor + " select * from " + table,
			"drop table " + table, "alter table " + successor + " rename to " + table,
		}
		if w.IntN(2) == 0 {
			w.add(slices.Concat([]string{"begin"}, rebuild, []string{"commit"})...)
			continue
		}
		for _, statement := range rebuild {
			w.add(statement)
		}
	}
	w.add(w.setPragma("foreign_keys", true))
	return w.script
}

func (w *sessionWriter) oneOf(choices ...string) string { return choices[w.IntN(len(choices))] }

// add adds statements to one text.
func (w *sessionWriter) add(statements ...string) {
	if n := len(w.script); n == 0 || w.script[n-1].reads() || w.IntN(10) >= w.joins {
		w.script = append(w.script, nil)
	}
	last := &w.script[len(w.script)-1]
	for _, plain := range statements {
		*last = append(*last, spelled{plain, w.spell(plain)})
	}
}

// spell changes the spaces and the letter case of a statement. The model needs total_changes() as it is.
func (w *sessionWriter) spell(plain string) string {
	var b strings.Builder
	for word := range strings.FieldsSeq(plain) {
		b.WriteString(w.oneOf(" ", " ", " ", " ", "\n", "\r\n", "\t", "/* ; commit; */", " -- rollback to a;\n"))
		if w.IntN(2) == 0 && word != "total_changes()" {
			word = strings.ToUpper(word)
		}
		b.WriteString(word)
	}
	return b.String() + w.oneOf("", "", " ", "/* to */", " -- begin\n")
}

func (w *sessionWriter) statement() string {
	const state = "last_insert_rowid() , changes() , total_changes()"
	switch n := w.IntN(20); {
	case n < 7:
		return w.control()
	case n < 9:
		return w.setPragma(w.oneOf("foreign_keys", "foreign_keys", "legacy_alter_table"), w.IntN(2) == 0)
	case n < 12:
		return w.oneOf("insert into parent(v) values(1)", "insert into parent(v) values(1), (2)", "update parent set v = v + 1")
	case n < 14:
		return "insert into journal select concat_ws('/', " + state + " )" +
			w.oneOf("", " from owner where id like '1%'", " from owner where id glob '1*'")
	case n < 16:
		return "delete from parent where id = (select min(id) from parent)"
	case n < 17:
		w.renamed = !w.renamed
		return map[bool]string{true: "alter table one rename to two", false: "alter table two rename to one"}[w.renamed]
	case n < 18:
		return w.oneOf("insert into child values(99)", "insert into owner(id) values(1)", "insert or rollback into owner(id) values(1)")
	}
	return w.oneOf("select "+state, "select count(*) from child", "pragma foreign_keys", "pragma legacy_alter_table")
}

func (w *sessionWriter) setPragma(name string, on bool) string {
	value := w.oneOf("off", "0", "false", "'no'")
	if on {
		value = w.oneOf("on", "1", "true", "'yes'")
	}
	return fmt.Sprintf(w.oneOf("pragma %s = %s", "pragma %s=%s", "pragma main . %s ( %s )", `pragma "%s" = %s`), name, value)
}

// control returns a statement that begins or ends a transaction or a savepoint.
func (w *sessionWriter) control() string {
	name := w.oneOf("a", "b", `"a"`, "[b]")
	switch n := w.IntN(10); {
	case w.IntN(12) == 0:
		return w.oneOf("begin", "commit", "rollback", "release "+name, "rollback to "+name)
	case !w.open && n < 7:
		w.open = true
		return w.oneOf("begin", "begin transaction", "begin deferred", "begin immediate", "begin exclusive transaction", beginConcurrent)
	case !w.open, n < 6 && len(w.savepoints) == 0, n < 2:
		w.open, w.savepoints = true, append(w.savepoints, name)
		return "savepoint " + name
	case n < 8 && len(w.savepoints) > 0:
		at := w.IntN(len(w.savepoints))
		if name, w.savepoints = w.savepoints[at], w.savepoints[:at+1]; n < 6 {
			return w.oneOf("rollback to ", "rollback to savepoint ", "rollback transaction to ") + name
		}
		w.savepoints = w.savepoints[:at]
		return w.oneOf("release ", "release savepoint ") + name
	}
	w.open, w.savepoints = false, nil
	return w.oneOf("commit", "commit", "end", "commit transaction", "end transaction", "rollback", "rollback transaction")
}
