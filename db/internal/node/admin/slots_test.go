package admin

import (
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/share"
)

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
