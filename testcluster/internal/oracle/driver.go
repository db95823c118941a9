package oracle

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// cancelAfter is the time after which the client cancels a request with the statement endless. The comparison holds wherever the
// request is at that time.
const cancelAfter = 40 * time.Millisecond

// driverDoor is a session of the Go driver. It sends a request as one text.
type driverDoor struct{ conn *driver.Conn }

func (d driverDoor) send(ctx context.Context, r request) (a answer, err error) {
	if r.has(endless) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		// After a deadline, the driver would soon close the session of a node that is slow to answer.
		defer time.AfterFunc(cancelAfter, cancel).Stop()
	}
	text, args := r.text()
	results, err := d.conn.Execute(ctx, driver.Request{SQL: text, Args: args, Atomic: r.grouping == atomic})
	if err == nil {
		a, err = receive(results)
	}
	if failed, is := errors.AsType[*driver.Error](err); is {
		return a.ending(r, driverFailure(failed)), nil
	}
	return a, err
}

func (d driverDoor) inTransaction() bool { return d.conn.Transaction() != driver.TxNone }

func (d driverDoor) close(ctx context.Context) error {
	return errors.Join(d.conn.ResetSession(ctx), d.conn.Close())
}

// receive returns the complete results up to the first error, and closes them.
func receive(results *driver.Results) (a answer, err error) {
	for results.NextResult() {
		var rows [][]any
		for results.Next() {
			row := slices.Clone(results.Row())
			for i, v := range row {
				if blob, is := v.([]byte); is {
					row[i] = bytes.Clone(blob)
				}
			}
			rows = append(rows, row)
		}
		if results.Err() == nil {
			a = append(a, result{rows: rows, changed: results.Done().RowsAffected})
		}
	}
	return a, cmp.Or(results.Err(), results.Close())
}

func driverFailure(e *driver.Error) *failure {
	f := &failure{code: string(e.Class), message: e.Error(), transient: e.Class != driver.ClassSQL && e.Class != driver.ClassTooLarge}
	switch code := cmp.Or(e.ExtendedCode, e.Code); {
	case code != 0:
		f.code = codeName(code)
	case e.Class == driver.ClassSQL:
		f.code = codeName(1)
	}
	switch {
	case e.Applied:
		f.effect = executed
	case e.Class == driver.ClassOutcomeUnknown:
		f.effect = unknown
	}
	return f
}
