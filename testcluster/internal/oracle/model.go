package oracle

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"modernc.org/sqlite"
	lib "modernc.org/sqlite/lib"
)

// maxValue is the limit for a text, a blob and a row in the model and in the cluster. It is the lowest that a cluster accepts.
const maxValue = 2 << 20

// model is a database of plain SQLite in memory. It shares no code with rsqld.
type model struct {
	db   *sql.DB
	conn *sql.Conn
	// err is the first error that is not the result of a statement of a script. All later results are meaningless.
	err error
	// written counts the rows that statements have changed, also if the change was undone.
	written int
	// surplus is the part of total_changes() that the cluster has not counted.
	surplus int64
	// undone counts the failed statements that the model has rolled back itself.
	undone int
}

// openModel returns a model after it has executed a text.
func openModel(setup string) (*model, error) {
	db, err := sql.Open("sqlite", ":memory:")
	if err != nil {
		return nil, err
	}
	m := &model{db: db}
	if m.conn, err = db.Conn(context.Background()); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	_, m.err = sqlite.Limit(m.conn, lib.SQLITE_LIMIT_LENGTH, maxValue)
	m.must("attach ':memory:' as counters; create table counters.id(a); create table counters.rows(a primary key) without rowid;" + setup)
	m.hook(func(sqlite.SQLitePreUpdateData) { m.written++ })
	if m.err != nil {
		return nil, m.close()
	}
	return m, nil
}

// close returns err too.
func (m *model) close() error {
	m.hook(nil)
	return errors.Join(m.err, m.conn.Close(), m.db.Close())
}

// hook makes SQLite call a function before each change of a row.
func (m *model) hook(f sqlite.PreUpdateHookFn) {
	m.fail(m.conn.Raw(func(conn any) error {
		conn.(sqlite.HookRegisterer).RegisterPreUpdateHook(f)
		return nil
	}))
}

func (m *model) fail(err error) {
	if m.err == nil && err != nil {
		m.err = fmt.Errorf("the model: %w", err)
	}
}

// run executes a request.
func (m *model) run(r request) answer {
	if !r.isAtomic() {
		return m.each(r)
	}
	if r.statements[0].is("pragma foreign_keys") { // see pragmaInText
		m.must(r.statements[0].sql)
	}
	begin, end, undo := "begin", "commit", "rollback"
	if m.inTransaction() {
		begin, end, undo = "savepoint request", "release request", "rollback to request; release request"
	}
	m.must(begin)
	a := m.each(r)
	if a.failure() == nil {
		if ended := m.execute(statement{sql: end}); ended.failure != nil {
			a = answer{ended}
		}
	}
	if a.failure() != nil && m.inTransaction() { // OR ROLLBACK has ended it otherwise
		m.must(undo)
	}
	return a
}

// each executes the statements of a request one after the other.
func (m *model) each(r request) (a answer) {
	for _, s := range r.statements {
		done := m.execute(s)
		if done.failure != nil && r.grouping != separate {
			return a.ending(r, done.failure)
		}
		a = append(a, done)
	}
	return a
}

func (m *model) execute(s statement) result {
	if s.sql == endless {
		return result{failure: &failure{code: codeName(lib.SQLITE_INTERRUPT), message: "cancelled"}}
	}
	if s.sql == beginConcurrent {
		s.sql = "begin"
	}
	if !s.is("insert", "replace", "update", "delete", "with") || !m.inTransaction() {
		done, _ := m.executePlainly(s)
		return done
	}
	m.must("savepoint statement")
	done, code := m.executePlainly(s)
	if !m.inTransaction() { // OR ROLLBACK has ended it
		return done
	}
	if done.failure != nil && !isConflict(code) {
		m.undone++
		m.must("rollback to statement")
	}
	m.must("release statement")
	return done
}

// executePlainly executes a statement without a savepoint around it. It also returns the extended code of a failure.
func (m *model) executePlainly(s statement) (_ result, code int) {
	rows, err := m.query(strings.ReplaceAll(s.sql, "total_changes()", fmt.Sprintf("total_changes()-(%d)", m.surplus)), s.args...)
	if failed, is := errors.AsType[*sqlite.Error](err); is {
		return result{failure: &failure{code: codeName(failed.Code()), message: failed.Error()}}, failed.Code()
	}
	m.fail(err)
	if s.is("insert", "update", "delete") {
		return result{rows: rows, changed: m.number("select changes()")}, 0
	}
	return result{rows: rows}, 0
}

// isConflict reports whether the clause OR of a statement decides what an error leaves. After any other error, SQLite
// may keep rows, and the model undoes them.
func isConflict(code int) bool {
	return code&0xff == lib.SQLITE_CONSTRAINT && code != lib.SQLITE_CONSTRAINT_DATATYPE &&
		code != lib.SQLITE_CONSTRAINT_FOREIGNKEY
}

func (m *model) query(text string, args ...any) ([][]any, error) {
	rows, err := m.conn.QueryContext(context.Background(), text, args...)
	if err != nil {
		return nil, err
	}
	return scanAll(rows)
}

// scanAll returns all rows, and closes them.
func scanAll(rows *sql.Rows) (all [][]any, err error) {
	defer rows.Close()
	columns, err := rows.Columns()
	for err == nil && rows.Next() {
		row, targets := make([]any, len(columns)), make([]any, len(columns))
		for i := range row {
			targets[i] = &row[i]
		}
		all, err = append(all, row), rows.Scan(targets...)
	}
	return all, errors.Join(err, rows.Err())
}

// must executes a text that cannot fail, and returns its rows.
func (m *model) must(text string) [][]any {
	rows, err := m.query(text)
	m.fail(err)
	return rows
}

func (m *model) number(query string) (n int64) {
	m.fail(m.conn.QueryRowContext(context.Background(), query).Scan(&n))
	return n
}

// inTransaction finds out whether a transaction is open, which the driver of SQLite does not tell.
func (m *model) inTransaction() bool {
	if m.execute(statement{sql: "begin"}).failure != nil {
		return true
	}
	m.must("commit")
	return false
}

// setCounters sets the values of last_insert_rowid(), changes() and total_changes(), by writing to an attached database.
func (m *model) setCounters(id, changes, total int64) {
	m.must(fmt.Sprintf("replace into counters.id(rowid) values(%d)", id))
	m.must(fmt.Sprintf("with n(i) as (select 1 union all select i+1 from n) replace into counters.rows select i from n limit %d", changes))
	m.surplus = m.number("select total_changes()") - total
}
