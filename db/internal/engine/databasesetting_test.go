package engine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// wantForeignKeys compares the default of some databases, in new sessions and in an entry without session values.
func wantForeignKeys(t *testing.T, s *Set, l *log, when string, want map[model.DatabaseID]bool) {
	t.Helper()
	for id, on := range want {
		l.in(id, "create table p(id primary key); create table c(p references p on delete cascade); insert into p values(1);"+
			"insert into c values(1); delete from p; drop table if exists t; create table t as select * from c; drop table c; drop table p")
		l.mustSet(s)
		e := engineOf(t, s, id)
		cascaded := rowsOf(t, e, "select count(*) from t") == "0"
		if session := e.NewSessionValues().ForeignKeys; session != on || cascaded != on {
			t.Errorf("%s: database %d has foreign keys %t in a session and %t in an entry, want %t", when, id, session, cascaded, on)
		}
	}
}

func TestForeignKeysOfDatabase(t *testing.T) {
	t.Parallel()
	s, l, a, b := twoDatabases(t, Config{})
	l.changeSetting(model.ForeignKeysSetting(model.DefaultDatabase), "off")
	wantForeignKeys(t, s, l, "off in default", map[model.DatabaseID]bool{model.DefaultID: false, a: true, b: true})
	l.changeSetting(model.ForeignKeysSetting(model.DefaultDatabase), "")
	l.changeSetting(model.ForeignKeysSetting("a"), "off")
	wantForeignKeys(t, s, l, "off in a", map[model.DatabaseID]bool{model.DefaultID: true, a: false, b: true})
	l.changeSetting(model.SettingForeignKeys, "off")
	l.changeSetting(model.ForeignKeysSetting("b"), "on")
	want := map[model.DatabaseID]bool{model.DefaultID: false, a: false, b: true}
	wantForeignKeys(t, s, l, "on only in b", want)

	noError(t, s.Close())
	s = openSet(t, Config{Dir: s.root.config.Dir})
	wantForeignKeys(t, s, l, "after a restart", want)

	late := openSet(t, Config{SnapshotDir: t.TempDir()})
	l.applyTo(late, 6) // it has the databases, and none of the settings
	engineOf(t, late, b)
	image := imageOf(t, s)
	in, err := openArrivals(t, late.root.config.SnapshotDir).Receive(*image.Manifest())
	noError(t, err)
	bring(t, image, in)
	noError(t, late.Restore(image.Meta(), in))
	wantForeignKeys(t, late, l, "after a snapshot", want)

	l.dropDatabase(b)
	wantForeignKeys(t, late, l, "in a new database with the name", map[model.DatabaseID]bool{l.create("b"): false})
}

func TestDatabaseSettingIsChecked(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, 3)
	name := model.ForeignKeysSetting(model.DefaultDatabase)
	want := func(part string) {
		t.Helper()
		results := l.apply(e)
		if err := results[len(results)-1].Err; !strings.Contains(fmt.Sprint(err), part) {
			t.Errorf("got the error %v, want %q", err, part)
		}
	}
	l.changeSetting(name, "off")
	want("the setting sql.foreign_keys.default needs execution version 4, and the cluster uses version 3")
	l.setExecution(model.Version{Number: 4, Library: sqlite.Newest})
	l.changeSetting(name, "no")
	want("neither on nor off")
	l.changeSetting(model.ForeignKeysSetting("shop"), "off")
	want(`there is no database "shop"`)
	if !e.NewSessionValues().ForeignKeys {
		t.Error("a refused setting has an effect")
	}
	l.changeSetting(name, "off")
	l.setExecution(model.Version{Number: 3, Library: sqlite.Newest})
	want("`rsqld set sql.foreign_keys.default=`")
	if err := model.CheckSettings(map[string]string{name: "off"}); !strings.Contains(fmt.Sprint(err), "`rsqld set`") {
		t.Errorf("in a new cluster: %v", err)
	}
}
