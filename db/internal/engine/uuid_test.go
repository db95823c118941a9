package engine

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/sqlite"
)

// The functions begin with version 8. A schema that calls one prevents the way back, and one with such a name does not.
func TestVersion7HasNoUUIDs(t *testing.T) {
	t.Parallel()
	version7 := model.Version{Number: 7, Library: sqlite.Newest}
	l, e := openAt(t, 7)
	l.must(e, "create table uuid(uuid uuid(16) unique, uuid7 references uuid(uuid))")
	calls := strings.Fields("uuid() uuid4() gen_random_uuid() uuid7() uuid_str(1) uuid_blob(1)")
	for _, call := range calls {
		read, write := answerOf(t, e, "select "+call), l.run(e, "insert into uuid(uuid) select "+call).Err
		if strings.Count(fmt.Sprint(read, write), "no such function") != 2 {
			t.Errorf("%s: the read has %s, and the write %v", call, read, write)
		}
	}
	l.setExecution(model.Version{Number: 8, Library: sqlite.Newest})
	for _, call := range calls {
		l.must(e, "insert into uuid(uuid) select "+call)
	}
	count := answerOf(t, e, "select count(uuid_blob(uuid)) from uuid")
	if err := e.CheckSchema(t.Context(), version7); err != nil || count != "4" {
		t.Fatalf("after the upgrade, there are %s values: %v", count, err)
	}
	for _, create := range []string{
		"table x(id default (uuid7()))", "table x(id check (uuid_str(id) = id))", "index x on uuid(uuid_blob(uuid))",
		"view x as select uuid()", "trigger x after delete on uuid begin select uuid4(); end",
	} {
		l.must(e, "create "+create)
		if err := e.CheckSchema(t.Context(), version7); !errors.Is(err, ErrIncompatible) {
			t.Errorf("%s: %v", create, err)
		}
		l.must(e, "drop "+strings.Fields(create)[0]+" x")
	}
}

const uuidLines = `create table line(n, id default (uuid7()), at default current_timestamp);
	create table other(id default (uuid7()), at default current_timestamp)`

// Timestamps follow the commits in both versions. So does an unseen uuid7(). Release 0.7.0 can read version 8.
func TestUnseenUUIDMoves(t *testing.T) {
	t.Parallel()
	for _, version := range []uint32{8, 9} {
		l, e := openAt(t, version)
		l.must(e, uuidLines)
		x := l.beginConcurrent(e)
		for range 3 {
			x.must("insert into line default values")
			l.time += 10e9
			l.must(e, "insert into other default values")
		}
		steps, err := x.Finish(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		c := &commandpb.Command{Body: &commandpb.Command_Transaction{Transaction: steps}}
		format, refusal := command.LeastVersion(c), model.CheckCommandRules(c, 8)
		if isOld := version == 8; (format <= 5) != isOld || (refusal == nil) != isOld {
			t.Errorf("version %d writes format %d, to which version 8 answers %v", version, format, refusal)
		}
		l.command(c)
		l.apply(e)
		// The first 13 characters are the milliseconds.
		got := rowsOf(t, e, `select sum(line.at >= (select max(at) from other)),
			sum(substr(line.id, 1, 13) < substr(other.id, 1, 13)) from line join other on line.rowid = other.rowid`)
		if want := "3|0"; got != want {
			t.Errorf("version %d: got %s late timestamps and early UUIDs, want %s", version, got, want)
		}
		l.must(e, "insert into other default values")
		if rowsOf(t, e, "select rowid from other order by id") != "1 2 3 4" {
			t.Errorf("version %d: the next entry has the time of the transaction", version)
		}
	}
}

func TestReturnedUUIDIsStored(t *testing.T) {
	t.Parallel()
	for _, version := range []uint32{8, 9} {
		l, e := openAt(t, version)
		l.must(e, uuidLines)
		x := l.beginConcurrent(e)
		x.must("select uuid7()")
		want := x.must("insert into line default values returning id")
		l.time += 10e9
		l.must(e, "insert into other default values")
		if version == 8 {
			if _, err := x.Finish(t.Context()); !errors.Is(err, txn.ErrConflict) {
				t.Errorf("in version 8, the commit returns %v", err)
			}
			continue
		}
		x.finish()
		l.apply(e)
		if got := rowsOf(t, e, "select id from line"); got != want {
			t.Errorf("the table has %s, and the client %s", got, want)
		}
	}
}

// The values of a transaction increase also while the clock stands still.
func TestUUIDsFollowStatements(t *testing.T) {
	t.Parallel()
	for _, version := range []uint32{8, 9} {
		for _, begin := range []func(*log, *Engine) *interactive{(*log).begin, (*log).beginConcurrent} {
			l, e := openAt(t, version)
			l.must(e, uuidLines)
			x, now := begin(l, e), l.time
			for range 20 {
				l.time = now
				x.must("insert into line(n) values(1), (2), (3)")
				l.time = now
				x.must("select 1")
			}
			if !x.KeepsLock() {
				l.time += 10e9
				l.must(e, "insert into other default values")
			}
			x.finish()
			l.apply(e)
			got := rowsOf(t, e, "select sum(a.id < b.id) from line a join line b on b.rowid = a.rowid + 1")
			if want := map[uint32]string{8: "40", 9: "59"}[version]; got != want {
				t.Errorf("version %d: %s values exceed the one before them, want %s", version, got, want)
			}
		}
	}
}
