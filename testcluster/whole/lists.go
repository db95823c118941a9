package whole

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/history"
)

const (
	// listSchema creates the tables of the lists that package history checks. A list is either rows or a text. Rows have a
	// place, because the IDs of concurrent transactions are not in the order of their commits. An append to a text has the
	// same result after any other append.
	listSchema = `create table if not exists element(id integer primary key, list integer not null, value integer not null, place integer not null,
			at integer not null default (` + milliseconds + `));
		create index if not exists element_place on element(list, place);
		create table if not exists text(list integer primary key, value text not null) without rowid;` + timeSchema
	// listCount is the number of lists. It is small, so that transactions conflict.
	listCount = 4
	// longThought is the maximum time that a client is idle in a transaction. The cluster ends an idle transaction if
	// others wait for it.
	longThought = 6 * time.Second
)

// listStep is an operation on a list with its statement.
type listStep struct {
	history.Operation
	sql string
	// rows receives the rows of the statement, unless it is nil.
	rows *[][]any
}

// listForms contains the statements that read list %[1]d and append %[2]d to it, for the two forms of lists.
var listForms = [...]struct{ read, append string }{
	{"select group_concat(value) from (select value from element where list = %[1]d order by place)",
		"insert into element(list, value, place) values(%[1]d, %[2]d, (select count(*) from element where list = %[1]d))"},
	{"select (select value from text where list = %[1]d)",
		"insert into text values(%[1]d, '%[2]d') on conflict do update set value = value || ',' || excluded.value"},
}

// listRead returns the step that reads a list.
func listRead(list int) listStep {
	return listStep{Operation: history.Operation{Kind: history.Read, Key: strconv.Itoa(list)},
		sql: fmt.Sprintf(listForms[list%len(listForms)].read, list)}
}

// listAppend returns a step that appends a new value to a list.
func (l *Ledger) listAppend(list int) listStep {
	value := l.newValue()
	return listStep{Operation: history.Operation{Kind: history.Append, Key: strconv.Itoa(list), Value: value},
		sql: fmt.Sprintf(listForms[list%len(listForms)].append, list, value)}
}

// listSteps returns the random operations of a transaction.
func (r *request) listSteps() (steps []listStep) {
	for range 1 + r.random.IntN(4) {
		step := listRead
		if r.random.IntN(2) == 0 {
			step = r.ledger.listAppend
		}
		steps = append(steps, step(r.random.IntN(listCount)))
	}
	if r.random.IntN(3) == 0 {
		steps = slices.Insert(steps, r.random.IntN(len(steps)+1), r.clockRead())
	}
	return steps
}

// lists appends to lists, and reads them and the clock, in a transaction with one or several requests.
func (r *request) lists(ctx context.Context) error {
	t := &history.Transaction{Client: r.name, Connection: r.Client.name, Begin: r.cluster.History.now()}
	steps := r.listSteps()
	run := r.listRequest
	if r.random.IntN(4) > 0 {
		run = r.listTransaction
	}
	return r.endList(t, run(ctx, t, steps))
}

// endList records a transaction with the error of its end, and returns the error.
func (r *request) endList(t *history.Transaction, err error) error {
	t.End = r.cluster.History.now()
	if err != nil && t.Outcome == history.Committed {
		t.Outcome = history.Aborted
		if errors.Is(err, driver.ErrOutcomeUnknown) {
			t.Outcome = history.Unknown
		}
	}
	r.keepOrderedTimes(t)
	r.ledger.addTransaction(t)
	return err
}

// listRequest executes all steps in one atomic request.
func (r *request) listRequest(ctx context.Context, t *history.Transaction, steps []listStep) error {
	var texts []string
	for _, s := range steps {
		texts = append(texts, s.sql)
	}
	results, err := r.execute(ctx, driver.Request{SQL: strings.Join(texts, ";"), Atomic: true, Level: r.newest})
	for i, s := range steps {
		var one *result
		if i < len(results) {
			one = &results[i]
		}
		r.noteStep(t, s, one)
	}
	return err
}

// listTransaction executes each step in its own request. Sometimes it is idle for a long time, asks for an error, or rolls back.
func (r *request) listTransaction(ctx context.Context, t *history.Transaction, steps []listStep) error {
	begin := r.anyBegin()
	r.exclusive = begin == pipelined
	return r.listTransactionWith(ctx, t, begin, steps)
}

// listTransactionWith is listTransaction with a given first statement.
func (r *request) listTransactionWith(
	ctx context.Context, t *history.Transaction, begin string, steps []listStep,
) error {
	t.Client += ", " + begin
	if _, err := r.execute(ctx, driver.Request{SQL: begin}); err != nil {
		return err
	}
	for _, s := range steps {
		err := r.listStep(ctx, t, s)
		if err == nil && r.random.IntN(10) == 0 {
			err = r.listError(ctx, t)
		}
		if err != nil {
			t.Outcome = history.Aborted
			return errors.Join(err, r.conn.Rollback(ctx))
		}
		if r.thinks && r.random.IntN(100) == 0 {
			time.Sleep(time.Duration(r.random.Int64N(int64(longThought))))
		}
	}
	if r.random.IntN(5) > 0 {
		return r.commit(ctx)
	}
	t.Outcome = history.Aborted
	err := r.conn.Rollback(ctx)
	if err == nil {
		t.Confirm()
	}
	return err
}

// listStep executes a step in the open transaction.
func (r *request) listStep(ctx context.Context, t *history.Transaction, s listStep) error {
	results, err := r.execute(ctx, driver.Request{SQL: s.sql})
	if err != nil {
		r.noteStep(t, s, nil)
		return err
	}
	r.noteStep(t, s, &results[0])
	return nil
}

// listError executes a statement that violates a constraint. Its error confirms the reads before it.
func (r *request) listError(ctx context.Context, t *history.Transaction) error {
	_, err := r.execute(ctx, driver.Request{SQL: "insert into text values(-1, null)"})
	if errors.Is(err, driver.ErrNotNull) {
		t.Confirm()
		return nil
	}
	if err == nil {
		r.wrong("the statement violates a constraint but returns no error")
	}
	return err
}

// noteStep adds a step to its transaction: an append in any case, and a read if it was answered.
func (r *request) noteStep(t *history.Transaction, s listStep, answer *result) {
	if s.rows != nil && answer != nil {
		*s.rows = answer.rows
	}
	if s.Kind == history.Append {
		t.Operations = append(t.Operations, s.Operation)
		return
	}
	if answer == nil {
		return
	}
	if s.Kind == history.Clock {
		s.Time = answer.rows[0][0].(int64)
	} else if text, _ := answer.rows[0][0].(string); text != "" {
		for word := range strings.SplitSeq(text, ",") {
			value, err := strconv.ParseInt(word, 10, 64)
			if err != nil {
				r.wrong("an invalid list: %q", text)
				return
			}
			s.List = append(s.List, value)
		}
	}
	t.Operations = append(t.Operations, s.Operation)
}
