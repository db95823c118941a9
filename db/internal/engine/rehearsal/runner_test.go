package rehearsal_test

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/rehearsal"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const (
	now     = 1_700_000_000_000_000_000
	insert  = "insert into t values(1)"
	endless = "insert into t with recursive c(i) as (select 1 union all select i + 1 from c) select count(*) from c"
)

// database gives a Runner its files, and applies entries. It begins with the empty table t.
type database struct {
	*rehearsal.Runner
	t      *testing.T
	engine *engine.Engine
	seed   uint64
}

func open(t *testing.T) *database {
	e, err := engine.Open(engine.Config{Dir: filepath.Join(t.TempDir(), "db"), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	d := &database{Runner: e.Rehearsals(), t: t, engine: e}
	t.Cleanup(func() { d.check(e.Close()) })
	d.apply(&commandpb.Command{Time: now, Body: &commandpb.Command_Bootstrap{Bootstrap: &commandpb.Bootstrap{
		Cluster:   []byte("0123456789abcdef"),
		Member:    &commandpb.Member{Id: 1, Name: "n1", Address: "127.0.0.1:4001", PublicKey: []byte("key")},
		Token:     &commandpb.MintToken{Id: []byte("standing"), Key: make([]byte, 32), Standing: true},
		Authority: &commandpb.Authority{Number: 1, Certificate: []byte("authority")},
		Execution: model.Newest().Execution(),
	}}})
	d.apply(d.script("create table t(a unique)"))
	return d
}

func (d *database) check(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *database) script(sql string) *commandpb.Command {
	d.seed++
	script := &commandpb.Script{Statements: []*sqlpb.Statement{{Sql: sql}}}
	return &commandpb.Command{Time: now, Seed: d.seed, Body: &commandpb.Command_Script{Script: script}}
}

// long returns a long write on the current state.
func (d *database) long(sql string) *commandpb.Command {
	c := d.script(sql)
	c.Rehearsed = &commandpb.Rehearsed{Chain: d.engine.Chain().Hash, Time: now}
	c.Version = command.LeastVersion(c)
	return c
}

func (d *database) start(c *commandpb.Command) *rehearsal.Rehearsal {
	d.t.Helper()
	r, err := d.Start(c, rehearsal.Options{})
	d.check(err)
	return r
}

func (d *database) apply(c *commandpb.Command) {
	d.t.Helper()
	if c.Version == 0 {
		c.Version = command.LeastVersion(c)
	}
	data, err := command.Encode(c)
	d.check(err)
	id := raft.EntryID{Term: 1, Index: d.engine.Applied() + 1}
	results, err := d.engine.Apply([]raft.Entry{{ID: id, Kind: raft.EntryCommand, Data: data}})
	d.check(err)
	d.check(results[0].(*model.Result).Err)
}

// column receives the values of a query with one column.
type column []any

func (*column) Columns([]model.Column) error { return nil }

func (c *column) Row(packed []byte) error {
	rows, err := wire.DecodeRows(packed, 1, 1)
	if err == nil {
		*c = append(*c, rows[0][0])
	}
	return err
}

// state returns the committed rows, and what has become of the long writes.
func (d *database) state() string {
	d.t.Helper()
	var rows column
	_, err := d.engine.Query(d.t.Context(), model.SessionValues{}, "select a from t order by a", nil, &rows)
	d.check(err)
	c := d.Counts()
	return fmt.Sprintf("%v adopted %d discarded %d missed %d", rows, c.Adopted.Load(), c.Discarded.Load(), c.Missed.Load())
}

// Each case begins with a rehearsal of insert that waits for its entry. However it ends, the rows are those of the
// entries, and the writer is free.
func TestEndsOfRehearsal(t *testing.T) {
	type waiting struct {
		*database
		command   *commandpb.Command
		rehearsal *rehearsal.Rehearsal
	}
	for _, test := range []struct {
		name string
		end  func(waiting)
		want string
	}{
		{"its entry", func(w waiting) { w.apply(w.command) }, "[1] adopted 1 discarded 0 missed 0"},
		{"no entry", func(w waiting) { w.rehearsal.Discard() }, "[] adopted 0 discarded 1 missed 0"},
		{"its entry after Discard", func(w waiting) {
			w.rehearsal.Discard()
			<-w.rehearsal.Ended()
			w.apply(w.command)
		}, "[1] adopted 0 discarded 1 missed 1"},
		{"Discard after its entry", func(w waiting) {
			w.apply(w.command)
			w.rehearsal.Discard()
		}, "[1] adopted 1 discarded 0 missed 0"},
		{"an ordinary entry", func(w waiting) {
			w.apply(w.script("insert into t values(2)"))
		}, "[2] adopted 0 discarded 1 missed 0"},
		{"the entry of another long write", func(w waiting) {
			w.apply(w.long("insert into t values(2)"))
		}, "[2] adopted 0 discarded 1 missed 1"},
		{"another rehearsal", func(w waiting) {
			other := w.long("insert into t values(2)")
			w.start(other)
			w.apply(other)
		}, "[2] adopted 1 discarded 1 missed 0"},
		{"an applier that gives up", func(w waiting) { w.Unlock(w.Lock(w.command)) }, "[] adopted 0 discarded 1 missed 0"},
	} {
		t.Run(test.name, func(t *testing.T) {
			d := open(t)
			c := d.long(insert)
			r := d.start(c)
			if o := r.Outcome(); !o.HasChanges || d.Current() != r || d.state() != "[] adopted 0 discarded 0 missed 0" {
				t.Fatalf("before the entry: %+v, %s", o, d.state())
			}
			test.end(waiting{d, c, r})
			if <-r.Ended(); d.state() != test.want || d.Current() != nil {
				t.Errorf("got %s and the current rehearsal %p, want %s", d.state(), d.Current(), test.want)
			}
			d.apply(d.script("insert into t values(3)"))
		})
	}
}

// An entry that arrives early waits for its rehearsal, and does not begin again.
func TestEntryWaitsForRehearsal(t *testing.T) {
	d := open(t)
	c := d.long(endless[:len(endless)-len("from c")] + "from (select i from c limit 50000)")
	d.start(c)
	d.apply(c)
	if got, want := d.state(), "[50000] adopted 1 discarded 0 missed 0"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestStartOnAnotherState(t *testing.T) {
	d := open(t)
	c := d.long(insert)
	d.apply(d.script("insert into t values(2)"))
	if _, err := d.Start(c, rehearsal.Options{}); !errors.Is(err, rehearsal.ErrOvertaken) || d.Current() != nil {
		t.Errorf("got %v and the current rehearsal %p", err, d.Current())
	}
	d.apply(d.script(insert)) // the refusal has released the writer
}
