package engine

import (
	"errors"
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
)

func (l *log) createUnfinished(name string) model.DatabaseID {
	create := &commandpb.CreateDatabase{Name: name, Unfinished: true}
	return model.DatabaseID(l.command(&commandpb.Command{Body: &commandpb.Command_CreateDatabase{CreateDatabase: create}}).ID.Index)
}

func (l *log) finishDatabase(id model.DatabaseID, name, foreignKeys string) {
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
		{func() { l.createUnfinished("a") }, model.ErrDatabaseExists},
		{func() { l.finishDatabase(b, "b", "off") }, model.ErrDatabaseExists},
		{func() { l.finishDatabase(b, "c", "off") }, model.ErrNoDatabase},
		{func() { l.finishDatabase(a, "a", "on") }, model.ErrNoDatabase},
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
