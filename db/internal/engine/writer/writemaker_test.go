package writer

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// writeMaker generates three tables that refer to each other, and writes to them.
type writeMaker struct {
	*rand.Rand
	// keys contains the columns of each table that can be a parent key.
	keys [3][]string
	// odd is the inverse of the share of values that are no small integers.
	odd int
	// hasVirtual reports that the schema also has a table of FTS5 and an R-tree.
	hasVirtual bool
	// isBare reports that the schema has little for which SQLite would open a journal. Without such schemas, the
	// journal would undo nearly every failure.
	isBare bool
	// isLoose reports that it has no foreign keys, and mostly STRICT tables.
	isLoose bool
}

func newWriteMaker(seed uint64) *writeMaker {
	m := &writeMaker{Rand: rand.New(rand.NewPCG(seed, 0))}
	m.odd = 2 + m.IntN(4)
	m.isBare = m.IntN(2) == 0
	m.isLoose = m.IntN(3) == 0
	return m
}

func (m *writeMaker) pick(choices ...string) string { return choices[m.IntN(len(choices))] }

// maybe returns one of the choices once in n calls.
func (m *writeMaker) maybe(n int, choices ...string) string {
	if m.IntN(n) > 0 {
		return ""
	}
	return " " + m.pick(choices...)
}

func (m *writeMaker) table() string  { return m.pick("t0", "t1", "t2") }
func (m *writeMaker) column() string { return m.pick("id", "a", "b", "k") }

func (m *writeMaker) resolution() string {
	return m.pick("replace", "replace", "replace", "ignore", "ignore", "fail", "abort", "rollback")
}

func (m *writeMaker) onConflict() string { return m.maybe(2, "on conflict "+m.resolution()) }

func (m *writeMaker) value() string {
	if m.IntN(m.odd) > 0 {
		return fmt.Sprint(1 + m.IntN(5))
	}
	return m.pick("null", "null", "'1'", "'2'", "'3'", "'4'", "'5'", "'1.0'", "'2.0'", "2.0", "1.5", "'x'", "'X'",
		"-9223372036854775808")
}

// expression returns an expression of a row that may raise an error.
func (m *writeMaker) expression() string { return m.pick("a + b", "a || b", "abs(a)", "json(b)", "b") }

// tables returns the names of the tables that schema has created, with parents before their children.
func (m *writeMaker) tables() []string {
	if m.hasVirtual {
		return []string{"t0", "t1", "t2", "text", "box"}
	}
	return []string{"t0", "t1", "t2"}
}

func (m *writeMaker) schema() (statements []string) {
	for i := range m.keys {
		statements = append(statements, m.createTable(i))
		for j := 0; !m.isBare && m.IntN(2) == 0; j++ {
			statements = append(statements, m.createIndex(i, j))
		}
	}
	m.hasVirtual = !m.isBare && m.IntN(5) == 0
	if m.hasVirtual {
		statements = append(statements, "create virtual table text using fts5(a, b)",
			"create virtual table box using rtree(id, a, b)")
	}
	for i := 0; !m.isBare && m.IntN(3) == 0; i++ {
		statements = append(statements, m.createTrigger(i))
	}
	return statements
}

func (m *writeMaker) createIndex(table, number int) string {
	return fmt.Sprintf("create%s index i%d%d on t%[2]d(%[4]s)%s", m.maybe(3, "unique"), table, number,
		m.pick(m.column(), m.column(), m.expression()), m.maybe(4, "where a > 2", "where json(b)"))
}

func (m *writeMaker) createTrigger(number int) string {
	raise := "select raise(" + m.pick("ignore", "abort, 'no'", "fail, 'no'", "rollback, 'no'") + ")"
	event := m.pick("insert", "update", "delete")
	row := "new"
	if event == "delete" {
		row = "old"
	}
	return fmt.Sprintf("create trigger r%d %s %s on %s when %s.a > 2 begin %s; end", number,
		m.pick("before", "after"), event, m.table(), row, m.pick(raise, m.insert(), m.update(), m.delete()))
}

func (m *writeMaker) createTable(i int) string {
	types := []string{"", "", "int", "text", "real", "text collate nocase"}
	var options []string
	if (m.IntN(4) == 0) != m.isLoose {
		types = []string{"any", "any", "int", "text", "real"}
		options = append(options, "strict")
	}
	id := "id " + m.pick("integer", "int", m.pick(types...))
	if m.IntN(6) > 0 {
		id += " primary key" + m.onConflict()
		m.keys[i] = append(m.keys[i], "id")
		if m.IntN(4) == 0 {
			options = append(options, "without rowid")
		} else if strings.HasPrefix(id, "id integer") {
			id += m.maybe(4, "autoincrement")
		}
	}
	columns := []string{id}
	rarity := 2 + m.IntN(10)
	for _, name := range []string{"a", "b", "k"} {
		columns = append(columns, name+" "+m.pick(types...)+m.constraints(i, name, rarity))
	}
	if !m.isBare && m.IntN(3) == 0 {
		columns = append(columns, fmt.Sprintf("g %s as (%s) %s%s", m.pick(types...), m.expression(),
			m.pick("stored", "virtual"), m.maybe(2, "not null"+m.onConflict(), "unique"+m.onConflict())))
	}
	return fmt.Sprintf("create table t%d(%s) %s", i, strings.Join(columns, ", "), strings.Join(options, ", "))
}

// constraints returns the rest of the definition of a column. One in rarity columns is unique.
func (m *writeMaker) constraints(table int, column string, rarity int) string {
	text := m.maybe(3, "default "+m.value()) + m.maybe(2*rarity, "not null"+m.onConflict()) +
		m.maybe(2*rarity, "check ("+column+" <> 4)")
	if m.IntN(rarity) == 0 {
		text += " unique" + m.onConflict()
		m.keys[table] = append(m.keys[table], column)
	}
	if column == "k" && table > 0 && m.IntN(6) > 0 {
		text += m.reference(m.IntN(table))
	} else if m.IntN(12) == 0 {
		text += m.reference(m.IntN(table + 1))
	}
	return text
}

func (m *writeMaker) reference(parent int) string {
	if m.isLoose || len(m.keys[parent]) == 0 {
		return ""
	}
	action := func() string {
		if m.isBare {
			return m.pick("cascade", "cascade", "set null")
		}
		return m.pick("cascade", "set null", "set default", "restrict", "no action")
	}
	return fmt.Sprintf(" references t%d(%s) on delete %s on update %s%s", parent, m.pick(m.keys[parent]...), action(),
		action(), m.maybe(6, "deferrable initially deferred"))
}

func (m *writeMaker) statement() string {
	if m.hasVirtual && m.IntN(3) == 0 {
		return fmt.Sprintf("insert%s into %s(rowid, a, b) select id, a, b from %s", m.maybe(2, "or "+m.resolution()),
			m.pick("text", "box"), m.table())
	}
	return m.pick(m.insert(), m.update(), m.delete()) +
		m.maybe(6, "returning *", "returning "+m.expression())
}

func (m *writeMaker) row() string {
	return fmt.Sprintf("(%s, %s, %s, %s)", m.value(), m.value(), m.value(), m.key())
}

// key returns a value for a foreign key, which may have another type than its parent.
func (m *writeMaker) key() string {
	return m.pick(m.value(), fmt.Sprintf("'%d%s'", 1+m.IntN(5), m.pick("", "", ".0")))
}

func (m *writeMaker) insert() string { return m.insertInto(m.table()) }

func (m *writeMaker) insertInto(table string) string {
	rows := m.pick("values "+m.row(), "values "+m.row(), "values "+m.row(), "values "+m.row()+", "+m.row(),
		"select id, b, a, "+m.value()+" from "+m.table()+" where true limit 3")
	upsert := m.pick("nothing", "update set "+m.assignment(), "update set "+m.assignment())
	return fmt.Sprintf("insert%s into %s(id, a, b, k) %s%s", m.maybe(2, "or "+m.resolution()), table, rows,
		m.maybe(5, "on conflict do "+upsert, "on conflict(id) do "+upsert, "on conflict("+m.column()+") do "+upsert))
}

func (m *writeMaker) assignment() string {
	return m.column() + " = " + m.pick(m.value(), m.value(), m.column()+" + 1", m.expression())
}

func (m *writeMaker) update() string {
	return fmt.Sprintf("update%s %s set %s%s%s", m.maybe(2, "or "+m.resolution()), m.table(), m.assignment(),
		strings.Replace(m.maybe(3, m.assignment()), " ", ", ", 1), m.where())
}

func (m *writeMaker) delete() string { return "delete from " + m.table() + m.where() }

func (m *writeMaker) where() string {
	return m.pick("", " where id = "+m.value(), " where id = "+m.value(), " where "+m.column()+" > "+m.value(),
		" where "+m.column()+" = "+m.value())
}
