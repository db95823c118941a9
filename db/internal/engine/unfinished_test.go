package engine

import (
	"errors"
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/db/command/commandpb"
)

func (l *log) createUnfinished(name string) DatabaseID {
	create := &commandpb.CreateDatabase{Name: name, Unfinished: true}
	return DatabaseID(l.command(&commandpb.Command{Body: &commandpb.Command_CreateDatabase{CreateDatabase: create}}).ID.Index)
}

func (l *log) finishDatabase(id DatabaseID, name, foreignKeys string) {
	finish := &commandpb.FinishDatabase{Id: uint64(id), Name: name, ForeignKeys: foreignKeys}
	l.command(&commandpb.Command{Body: &commandpb.Command_FinishDatabase{FinishDatabase: finish}})
}

// An unfinished database has no name until one entry gives it the name and the setting. A refused entry gives neither.
func TestUnfinishedDatabase(t *testing.T) {
	t.Parallel()
	l, s := newLog(t), openSet(t, Config{})
	l.bootstrap(nil)
	a, b := l.createUnfinished("a"), l.createUnfinished("b")
	l.in(a, "create table t as select 1")
	l.mustSet(s)
	if _, exists := s.Lookup("a"); exists || len(s.Databases()) != 1 || len(s.catalog.Load().All) != 3 {
		t.Fatalf("databases %v, catalog %v", s.Databases(), s.catalog.Load().All)
	}
	l.create("b")
	l.finishDatabase(a, "a", "off")
	l.mustSet(s)
	for i, c := range []struct {
		add  func()
		want error
	}{
		{func() { l.createUnfinished("a") }, ErrDatabaseExists},
		{func() { l.finishDatabase(b, "b", "off") }, ErrDatabaseExists},
		{func() { l.finishDatabase(b, "c", "off") }, ErrNoDatabase},
		{func() { l.finishDatabase(a, "a", "on") }, ErrNoDatabase},
	} {
		if c.add(); !errors.Is(l.applySet(s).Err, c.want) {
			t.Errorf("entry %d is not refused with %v", i, c.want)
		}
	}
	named, _ := s.Lookup("a")
	e := engineOf(t, s, named.ID)
	if got := fmt.Sprint(rowsOf(t, e, "select * from t"), e.State().Limits.ForeignKeys, s.Default().DatabaseSettings()); got != "1false map[sql.foreign_keys.a:off]" {
		t.Error(got)
	}
}
