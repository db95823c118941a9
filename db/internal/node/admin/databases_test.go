package admin

import (
	"strconv"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/share"
)

// Arguments that are accepted have a valid name and the number that they spell, and never drop the default database.
func FuzzDatabaseRequest(f *testing.F) {
	for _, line := range []string{"create a", "create a max_bytes=5", "create ../a", "create a id=5", "drop a id=0", "drop a id=7",
		"drop default", "limit a", "limit a -1", "limit a 9223372036854775808", "list", ""} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		args := strings.SplitN(line, " ", 3)
		r, err := parseDatabaseRequest(args)
		if err != nil {
			return
		}
		spelled := int64(0)
		if len(args) == 3 && r.From == "" {
			spelled, err = strconv.ParseInt(args[2][strings.Index(args[2], "=")+1:], 10, 64)
		}
		if err != nil || r.MaxBytes+int64(r.ID) != spelled || spelled < 0 || model.CheckDatabaseName(r.name) != nil ||
			r.action == "drop" && (r.name == model.DefaultDatabase || len(args) == 3 && r.ID == 0) {
			t.Errorf("%q is parsed as %+v", line, r)
		}
	})
}

// The copies of one database delay no other, and no bound user can prevent the backup of an unbound administrator.
func TestExportSlots(t *testing.T) {
	slots := newExportSlots()
	var release func()
	for id := range model.DatabaseID(maxSharedExports) {
		slot := exportSlot{database: id, admin: true, bound: true}
		if release, _ = slots.take(slot); release == nil {
			t.Fatalf("database %d has no slot", id)
		}
		if _, failed := slots.take(slot); failed == nil {
			t.Errorf("the slot of database %d was taken twice", id)
		}
	}
	if _, failed := slots.take(exportSlot{database: 100}); failed == nil {
		t.Error("the limit of the node does not apply")
	}
	other, failed := slots.take(exportSlot{database: 1, user: share.NewUser("blog", "blog"), admin: true, bound: true})
	if failed != nil {
		t.Fatalf("the first one of another user: %v", failed)
	}
	other()
	if _, failed := slots.take(exportSlot{database: 1, admin: true}); failed != nil {
		t.Errorf("an unbound administrator: %v", failed)
	}
	release()
	if _, failed := slots.take(exportSlot{database: 100}); failed != nil {
		t.Errorf("after a release: %v", failed)
	}
}
