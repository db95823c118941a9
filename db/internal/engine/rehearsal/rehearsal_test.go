package rehearsal_test

import (
	"errors"
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/rehearsal"
	"github.com/rsqld/rsqld/db/sqlite"
)

// An error of the SQL is a result, which the client receives. Such a rehearsal waits for no entry.
func TestOutcomeOfFailedWrite(t *testing.T) {
	d := open(t)
	r := d.start(d.long("insert into t values(1), (1)"))
	<-r.Ended()
	if o := r.Outcome(); o.Err != nil || o.HasChanges || model.SQLiteCode(o.Result.Err) != sqlite.CodeConstraint {
		t.Errorf("got %+v with the result %+v", o, o.Result)
	}
}

// An interruption is no result, because other nodes do not have it.
func TestOutcomeOfInterruptedWrite(t *testing.T) {
	d := open(t)
	r := d.start(d.long(endless))
	r.Discard()
	if o := r.Outcome(); o.Err == nil || errors.Is(o.Err, rehearsal.ErrOvertaken) || o != (rehearsal.Outcome{Err: o.Err}) {
		t.Errorf("after Discard: %+v", o)
	}
	r = d.start(d.long(endless))
	d.apply(d.script(insert))
	if o := r.Outcome(); o != (rehearsal.Outcome{Err: rehearsal.ErrOvertaken}) {
		t.Errorf("after another entry: %+v", o)
	}
}

// The leader compares the hashes of the members. They must differ if the same result has taken other work.
func TestHashOfOutcome(t *testing.T) {
	hashOn := func(rows string) uint64 {
		d := open(t)
		d.apply(d.script("create table u as " + rows))
		return d.start(d.long("insert into t select count(*) > 0 from u where a > 0")).Outcome().Hash
	}
	const one = "select 1 a"
	const many = "with recursive c(a) as (select 1 union all select a + 1 from c limit 5000) select a from c"
	if first, same, other := hashOn(one), hashOn(one), hashOn(many); first != same || first == other {
		t.Errorf("equal copies have the hashes %x and %x, and another one %x", first, same, other)
	}
}

func TestNeedOfOutcome(t *testing.T) {
	d := open(t)
	const size = 1 << 20
	if o := d.start(d.long(fmt.Sprintf("create table u as select zeroblob(%d)", size))).Outcome(); o.Need < size {
		t.Errorf("a write of %d bytes needs %d: %v", size, o.Need, o.Err)
	}
}

// The entry of a rehearsal has the time of its proposal, but the seed, the state and the SQL time of the rehearsal.
func TestIs(t *testing.T) {
	d := open(t)
	c := d.long(insert)
	r := d.start(c)
	for name, test := range map[string]struct {
		change func(*commandpb.Command)
		want   bool
	}{
		"proposed later":   {func(c *commandpb.Command) { c.Time++ }, true},
		"another seed":     {func(c *commandpb.Command) { c.Seed++ }, false},
		"another state":    {func(c *commandpb.Command) { c.Rehearsed.Chain++ }, false},
		"another SQL time": {func(c *commandpb.Command) { c.Rehearsed.Time++ }, false},
		"ordinary":         {func(c *commandpb.Command) { c.Rehearsed = nil }, false},
	} {
		entry := proto.CloneOf(c)
		if test.change(entry); r.Is(entry) != test.want {
			t.Errorf("%s: got %t", name, !test.want)
		}
	}
	if r.Is(nil) || (*rehearsal.Rehearsal)(nil).Is(c) {
		t.Error("a missing command or rehearsal matches")
	}
}

func TestLacksSpace(t *testing.T) {
	for err, want := range map[error]bool{
		files.ErrTrialSpace:                                   true,
		&sqlite.Error{Code: sqlite.CodeFull}:                  true,
		&sqlite.Error{Code: sqlite.CodeFull, TableFull: true}: false,
		files.ErrTempSpace:                                    false,
		rehearsal.ErrOvertaken:                                false,
	} {
		if rehearsal.LacksSpace(fmt.Errorf("rehearsing: %w", err)) != want {
			t.Errorf("%v: got %t", err, !want)
		}
	}
}
