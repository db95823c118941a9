package oracle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// insertAuto is the only statement that gets a reserved ID. If transactions ask to be concurrent, IDs may have gaps, so
// the model executes insertAutoAs with this ID, after it has checked the ID.
const (
	insertAuto   = "insert into auto(a) values(?) returning id"
	insertAutoAs = "insert into auto(a, id) values(?, ?) returning id"
)

// orderProbes see the order of the IDs. The last one returns nothing that could be compared.
var orderProbes = []string{
	"select id,a from auto",
	"select max(id) from auto",
	"select a from auto order by id desc limit 1",
	"select seq from sqlite_sequence where name='auto'",
	"update newest set id=(select max(id) from auto)",
}

// mayBeOvertaken reports whether the insert at an index may get a smaller ID than an earlier commit.
func (t transaction) mayBeOvertaken(insert int) bool {
	seesOrder := func(r request) bool { return slices.Contains(orderProbes, r.statements[0].sql) }
	return t[0].has(beginConcurrent) && !slices.ContainsFunc(t[insert:], seesOrder)
}

// checkID compares the ID of the insert at an index with those that the model has before it.
func (t transaction) checkID(m *model, insert int, id int64) error {
	larger := m.must(fmt.Sprint("select id from auto where id > ", id))
	if len(larger) > 0 && !t.mayBeOvertaken(insert) {
		return &difference{"id", fmt.Sprintf("request %d has got the ID %d after the IDs %v", insert, id, larger)}
	}
	return nil
}

// poll reads the rows after the last one that it has seen, until stop is closed.
func (in *interleaver) poll(ctx context.Context, stop <-chan struct{}) (err error) {
	conn, err := in.database.connectors[1].Open(ctx)
	if err != nil {
		return err
	}
	d := driverDoor{conn}
	defer func() { err = errors.Join(err, d.close(ctx)) }()
	for {
		got, err := d.send(ctx, single(fmt.Sprintf("select id from auto where id > %d order by id", in.lastPolled())))
		if err != nil {
			return err
		}
		if f := got.failure(); f == nil {
			in.polled = append(in.polled, got[0].rows...)
		} else if !f.transient {
			return fmt.Errorf("polling: %v", got)
		}
		select {
		case <-stop:
			return nil
		case <-time.After(2 * time.Millisecond):
		}
	}
}

func (in *interleaver) lastPolled() int64 {
	if len(in.polled) == 0 {
		return 0
	}
	return in.polled[len(in.polled)-1][0].(int64)
}

// checkPolled returns a difference if poll has skipped a row of the model.
func (in *interleaver) checkPolled() error {
	want := in.model.must(fmt.Sprintf("select id from auto where id <= %d order by id", in.lastPolled()))
	if !slices.EqualFunc(in.polled, want, slices.Equal) {
		return &difference{"poll", fmt.Sprintf("a reader has got the IDs %v of %v", in.polled, want)}
	}
	return nil
}
