package process

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/history"
)

// request sends steps in one request, sometimes with a short deadline.
func (c *appender) request(ctx context.Context, steps []step, o driver.Request) (rows [][]any, err error) {
	err = c.call(ctx, steps[0], c.conn.Transaction() == driver.TxOpen, func(ctx context.Context) error {
		rows, err = c.send(ctx, steps, o)
		return err
	})
	return rows, err
}

// call executes a step with run, sometimes with a short deadline. In a transaction it may repeat a refused step, unless
// the step has several statements, of which some may have been executed.
func (c *appender) call(ctx context.Context, s step, inTransaction bool, run func(context.Context) error) error {
	if inTransaction && !strings.Contains(s.sql, ";") {
		return c.deadlines.Statement(ctx, run)
	}
	return c.deadlines.Call(ctx, run)
}

// send sends steps in one request. It returns the last row of each step that was answered.
func (c *appender) send(ctx context.Context, steps []step, o driver.Request) (rows [][]any, err error) {
	var texts []string
	for _, s := range steps {
		texts = append(texts, s.sql)
	}
	o.SQL = strings.Join(texts, "; ")
	results, err := c.conn.Execute(ctx, o)
	if err != nil {
		return nil, err
	}
	for _, s := range steps {
		var row []any
		for range 1 + strings.Count(s.sql, ";") {
			if !results.NextResult() {
				if err := errors.Join(results.Err(), results.Close()); err != nil {
					return rows, err
				}
				c.t.Errorf("%s has no result in the answer to %s", s.sql, o.SQL)
				return rows, nil
			}
			for results.Next() {
				row = append([]any(nil), results.Row()...)
			}
		}
		if results.Err() == nil {
			rows = append(rows, row)
		}
	}
	if results.NextResult() {
		c.t.Errorf("too many results of %s", o.SQL)
	}
	return rows, errors.Join(results.Err(), results.Close())
}

// one is request for a single step.
func (c *appender) one(ctx context.Context, s step, o driver.Request) (row []any, err error) {
	rows, err := c.request(ctx, []step{s}, o)
	if len(rows) > 0 {
		row = rows[0]
	}
	return row, err
}

// note adds an operation to a transaction. An append is added even without an answer. If the answer contains the list
// and the epochs, they are added as reads.
func (c *appender) note(r *record, s step, row []any) {
	if s.Kind == history.Append {
		r.Operations = append(r.Operations, s.Operation)
	}
	if row == nil {
		return
	}
	var list, known []int64
	err := fmt.Errorf("%d columns", len(row))
	if len(row) == 2 {
		if list, err = parseList(row[0]); err == nil {
			known, err = parseList(row[1])
		}
	}
	if err != nil || len(known) == 0 {
		c.t.Errorf("%s returns %v: %v", s.sql, row, err)
		return
	}
	if s.Kind == history.Read || row[0] != nil {
		r.Operations = append(r.Operations, history.Operation{Kind: history.Read, Key: s.Key, List: list})
	}
	if newest := known[len(known)-1]; newest != r.epoch {
		r.epoch = newest
		r.Operations = append(r.Operations, history.Operation{Kind: history.Read, Key: "epoch", List: known})
	}
}

// level returns a random level for reads and records its guarantees.
func (c *appender) level(r *record) driver.Level {
	level := []driver.Level{driver.LevelLocal, driver.LevelSession, driver.LevelLinearizable, driver.LevelStrong}[c.random.IntN(4)]
	r.Client += ", " + string(level)
	r.Stale = level == driver.LevelLocal || level == driver.LevelSession
	return level
}

// atLevel sets the session of a read that was just answered. At LevelLocal, the content of a node never goes back,
// regardless of the client. Therefore all such reads on a node count as one session.
func (c *appender) atLevel(r *record, level driver.Level) {
	if level == driver.LevelLocal {
		r.Session = -int(c.conn.Node())
	}
}

// endRead ends a read-only transaction.
func (c *appender) endRead(r *record, level driver.Level, err error) {
	if err == nil {
		c.atLevel(r, level)
	}
	c.end(r, err)
}

// single executes one operation.
func (c *appender) single(ctx context.Context) {
	s, r := c.draw(true, true), c.begin("single")
	o := driver.Request{Atomic: true}
	if s.Kind == history.Read {
		o = driver.Request{Level: c.level(r)}
	}
	row, err := c.one(ctx, s, o)
	c.note(r, s, row)
	c.endRead(r, o.Level, err)
}

// atomic executes several operations in an atomic request.
func (c *appender) atomic(ctx context.Context) {
	steps, r := c.draws(true, true), c.begin("atomic")
	rows, err := c.request(ctx, steps, driver.Request{Atomic: true, Level: driver.LevelLinearizable})
	for i, s := range steps {
		c.note(r, s, append(rows, make([][]any, len(steps))...)[i])
	}
	c.end(r, err)
}

// script executes several operations in a request that is not atomic. Each of them is a transaction.
func (c *appender) script(ctx context.Context) {
	steps := c.draws(true, false)
	records := make([]*record, len(steps))
	for i, s := range steps {
		records[i] = c.begin(fmt.Sprintf("statement %d of %d", i+1, len(steps)))
		if records[i].Stale = s.Kind == history.Read; i > 0 {
			records[i].Follows = &records[i-1].Transaction
		}
	}
	rows, err := c.request(ctx, steps, driver.Request{Level: driver.LevelSession})
	outcome := c.outcome(err)
	for i, r := range records {
		if i < len(rows) {
			c.note(r, steps[i], rows[i])
			c.end(r, nil)
		} else {
			c.note(r, steps[i], nil)
			r.Outcome = outcome
		}
	}
}

// failing executes an append that fails at its second row.
func (c *appender) failing(ctx context.Context) {
	s, r := c.failure(), c.begin("failing")
	c.note(r, s, nil)
	_, err := c.one(ctx, s, driver.Request{})
	switch {
	case errors.Is(err, driver.ErrUnique):
		r.Outcome = history.Aborted
		return
	case err == nil:
		c.t.Errorf("%s does not fail", s.sql)
	}
	c.end(r, err)
}

// failure returns a random append whose statement fails.
func (c *appender) failure() step {
	for {
		s := c.draw(true, false)
		if list, ofRows := strings.CutPrefix(s.Key, "rows"); ofRows && s.Kind == history.Append {
			s.sql = fmt.Sprintf("insert into element values(null, %[1]s, %[2]d, 0), (0, %[1]s, %[2]d, 0)", list, s.Value)
			return s
		}
	}
}

// errUndone reports that a client has rolled back its transaction.
var errUndone = errors.New("rolled back")

// interactive executes a transaction with several requests.
func (c *appender) interactive(ctx context.Context) {
	begin := []string{"begin", "begin", "begin immediate", "begin concurrent", "begin concurrent"}[c.random.IntN(5)]
	r := c.begin(begin)
	err := c.deadlines.Call(ctx, func(ctx context.Context) error {
		_, err := c.conn.ExecContext(ctx, begin, nil)
		return err
	})
	if err != nil {
		c.end(r, err)
		return
	}
	err = c.body(r, func(s step) ([]any, error) { return c.one(ctx, s, driver.Request{}) })
	if err == nil {
		c.end(r, c.deadlines.Call(ctx, c.conn.Commit))
		return
	}
	c.undo(ctx, r, err)
}

// undo ends a transaction after an error. A rollback that the client has chosen confirms the reads if it succeeds.
func (c *appender) undo(ctx context.Context, r *record, err error) {
	rolled := c.conn.Rollback(ctx)
	if failed, is := errors.AsType[*driver.Error](rolled); rolled != nil && (!is || failed.Retry != driver.RetryTransaction) {
		c.t.Errorf("rolling back after %v: %v", err, rolled)
	}
	switch {
	case !errors.Is(err, errUndone):
		c.outcome(err)
	case rolled == nil:
		r.Confirm()
	}
	r.Outcome = history.Aborted
}

// pooled executes a transaction with driver.RunTx, which repeats it until it succeeds.
func (c *appender) pooled(ctx context.Context) {
	var r *record
	err := driver.RunTx(ctx, c.pool, nil, func(tx *sql.Tx) error {
		if r != nil {
			r.Outcome = history.Aborted // otherwise RunTx would not repeat it
		}
		r = c.begin("RunTx")
		r.Connection = "" // the pool chooses it
		return c.body(r, func(s step) (row []any, err error) {
			err = c.call(ctx, s, true, func(ctx context.Context) error {
				if s.Key == "" {
					_, err := tx.ExecContext(ctx, s.sql)
					return err
				}
				row = make([]any, 2)
				return tx.QueryRowContext(ctx, s.sql).Scan(&row[0], &row[1])
			})
			return row, err
		})
	})
	switch {
	case r == nil:
		c.outcome(err)
	case errors.Is(err, errUndone):
		if r.Outcome = history.Aborted; ctx.Err() == nil { // otherwise database/sql has rolled back without RunTx
			r.Confirm()
		}
	default:
		c.end(r, err)
	}
}

// body executes operations, savepoints and failing statements in a transaction. It may return errUndone.
func (c *appender) body(r *record, run func(step) ([]any, error)) error {
	savepoints := 0
	mark := func(kind history.Kind, sql string) error {
		_, err := run(step{sql: sql})
		if err == nil {
			r.Operations = append(r.Operations, history.Operation{Kind: kind})
		}
		return err
	}
	for range 1 + c.random.IntN(6) {
		var err error
		switch chance := c.random.IntN(20); {
		case chance < 2:
			err = mark(history.Savepoint, "savepoint s")
			savepoints++
		case chance < 4 && savepoints > 0:
			err = mark(history.RollbackTo, "rollback to s")
		case chance < 5 && savepoints > 0:
			err = mark(history.Release, "release s")
			savepoints--
		case chance < 6:
			err = c.fail(r, run)
		default:
			s := c.draw(true, true)
			var row []any
			if row, err = run(s); err != nil {
				row = nil
			}
			c.note(r, s, row)
		}
		if err != nil {
			return err
		}
	}
	if c.random.IntN(10) == 0 {
		return errUndone
	}
	return nil
}

// fail executes a failing statement in a transaction. Only this statement is undone.
func (c *appender) fail(r *record, run func(step) ([]any, error)) error {
	s := c.failure()
	r.Operations = append(r.Operations, history.Operation{Kind: history.Savepoint}, s.Operation,
		history.Operation{Kind: history.RollbackTo}, history.Operation{Kind: history.Release})
	_, err := run(step{sql: s.sql})
	switch {
	case errors.Is(err, driver.ErrUnique):
		r.Confirm()
		return nil
	case err == nil:
		c.t.Errorf("%s does not fail", s.sql)
	}
	return err
}

// snapshot reads in a read-only transaction.
func (c *appender) snapshot(ctx context.Context) {
	r := c.begin("read-only transaction")
	level := c.level(r)
	err := c.conn.BeginTransaction(ctx, driver.TxOptions{ReadOnly: true, Level: level})
	if err != nil {
		c.endRead(r, level, err)
		return
	}
	for range 1 + c.random.IntN(4) {
		s := c.draw(false, true)
		row, err := c.one(ctx, s, driver.Request{})
		if err != nil {
			c.undo(ctx, r, err)
			return
		}
		c.atLevel(r, level)
		c.note(r, s, row)
	}
	c.endRead(r, level, c.conn.Commit(ctx))
}
