package engine

import (
	"errors"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

func founded(t *testing.T) (*Engine, *log) {
	t.Helper()
	e, l := openEngine(t, Config{}), newLog(t)
	l.bootstrap(nil)
	if r := l.apply(e)[0]; r.Err != nil {
		t.Fatal(r.Err)
	}
	return e, l
}

// Bootstrap succeeds only once. Its effects persist after a restart.
func TestBootstrap(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	l.bootstrap(nil)
	if r := l.apply(e)[0]; !errors.Is(r.Err, model.ErrBootstrapped) || r.Code != sqlite.CodeError {
		t.Errorf("a second one: %v", r.Err)
	}
	for range 2 {
		members := e.Members()
		if string(e.cluster()) != "0123456789abcdef" || len(members) != 1 || members[0].ID != 1 || members[0].Address != "127.0.0.1:4001" {
			t.Fatalf("cluster %q, members %v", e.cluster(), members)
		}
		if token, known := e.Token([8]byte([]byte("standing"))); !known || !token.Standing || token.Uses != 0 {
			t.Fatalf("the standing token: %+v, %t", token, known)
		}
		if e.Settings()[model.SettingMaxRows] != model.SettingDefaults[model.SettingMaxRows] {
			t.Fatalf("settings %v", e.Settings())
		}
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		e = openEngine(t, Config{Dir: e.config.Dir})
	}
}

func (e *Engine) cluster() []byte {
	id := e.Cluster()
	return id[:]
}

// SetMember updates or removes a member. The ID and the key of a removed member cannot be used again.
func TestSetMember(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	id := l.use(e, "standing", "key", false).Node
	set := func(m *commandpb.SetMember) *model.Result {
		l.command(&commandpb.Command{Body: &commandpb.Command_SetMember{SetMember: m}})
		return l.apply(e)[0]
	}
	member := &commandpb.Member{Id: uint64(id), Name: "new", Address: "new:1"}
	if r := set(&commandpb.SetMember{Member: member}); r.Err != nil || e.Members()[1].Address != "new:1" || string(e.Members()[1].PublicKey) != "key" {
		t.Errorf("changing: %v, members %v", r.Err, e.Members())
	}
	if r := set(&commandpb.SetMember{Member: &commandpb.Member{Id: 99}}); !errors.Is(r.Err, model.ErrMemberUnknown) {
		t.Errorf("changing one that is not there: %v", r.Err)
	}
	if r := set(&commandpb.SetMember{Member: member, Removed: true}); r.Err != nil || len(e.Members()) != 1 {
		t.Errorf("removing: %v, members %v", r.Err, e.Members())
	}
	for _, removed := range []bool{false, true} {
		if r := set(&commandpb.SetMember{Member: member, Removed: removed}); !errors.Is(r.Err, model.ErrMemberUnknown) {
			t.Errorf("a removed one: %v", r.Err)
		}
	}
	if r := l.use(e, "standing", "key", false); !errors.Is(r.Err, model.ErrMemberRemoved) {
		t.Errorf("joining again with the key: %v", r.Err)
	}
}

// Recover begins an epoch with one member, even if that was removed before. The epoch persists after a change of
// settings and a restart. All other members are removed, and their IDs and keys cannot be used again.
func TestRecover(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	lost := l.use(e, "standing", "lost", false).Node
	survivor := l.use(e, "standing", "survivor", true).Node
	recover := func(id raft.ID, epoch string) {
		t.Helper()
		l.command(&commandpb.Command{Body: &commandpb.Command_Recover{Recover: &commandpb.Recover{Epoch: epoch,
			Survivor: &commandpb.Member{Id: uint64(id), Name: "s", Address: "s:1", PublicKey: []byte("survivor")}}}})
		if r := l.apply(e)[0]; r.Err != nil {
			t.Fatal(r.Err)
		}
		if m := e.Members(); len(m) != 1 || m[0].ID != id || m[0].Learner || m[0].Address != "s:1" || e.Epoch() != epoch {
			t.Fatalf("epoch %q, members %v", e.Epoch(), m)
		}
	}
	recover(survivor, "1-0123456789abcdef")
	if r := l.use(e, "standing", "lost", false); !errors.Is(r.Err, model.ErrMemberRemoved) {
		t.Errorf("node %d joins again with its key: %v", lost, r.Err)
	}
	recover(survivor, "2-0123456789abcdef")
	l.command(&commandpb.Command{Body: &commandpb.Command_ChangeSettings{ChangeSettings: &commandpb.ChangeSettings{
		Settings: map[string]string{system.EpochRow: ""}}}})
	if r := l.apply(e)[0]; r.Err == nil {
		t.Error("the epoch was set like a setting")
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	e = openEngine(t, Config{Dir: e.config.Dir})
	if _, isSetting := e.Settings()[system.EpochRow]; isSetting || e.Epoch() != "2-0123456789abcdef" {
		t.Errorf("after a restart the epoch is %q and the settings are %v", e.Epoch(), e.Settings())
	}
}

// The cluster time does not decrease if an entry has an older time.
func TestTimeNeverGoesBack(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	l.must(e, "create table t(at)")
	l.must(e, "insert into t values(unixepoch('now'))")
	newest := e.LastTime()
	l.command(&commandpb.Command{Time: 5, Body: &commandpb.Command_Script{Script: &commandpb.Script{
		Statements: []*sqlpb.Statement{{Sql: "insert into t values(unixepoch('now'))"}}}}})
	l.apply(e)
	if got := rowsOf(t, e, "select count(distinct at), count(*) from t"); got != "1|2" || e.LastTime() != newest {
		t.Errorf("rows %s, time %d, want %d", got, e.LastTime(), newest)
	}
}

// The cluster time includes the times of entries that failed, also if they rolled back the whole transaction.
func TestTimeOfFailedEntries(t *testing.T) {
	t.Parallel()
	for _, failing := range []string{"insert into absent values(1)", "insert or rollback into t values(1), (1)"} {
		e, l := founded(t)
		l.must(e, "create table t(at unique)")
		l.run(e, failing)
		newest := l.time
		if e.LastTime() != newest {
			t.Errorf("after %q the time is %d, want %d", failing, e.LastTime(), newest)
		}
		l.time -= 10_000_000_000
		if l.must(e, "insert into t values(unixepoch('now'))"); e.LastTime() != newest {
			t.Errorf("after %q the time went back to %d from %d", failing, e.LastTime(), newest)
		}
	}
}
