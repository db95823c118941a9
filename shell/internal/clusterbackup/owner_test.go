package clusterbackup

import (
	"testing"

	"github.com/rsqld/rsqld/db/restore"
)

func TestOwnership(t *testing.T) {
	shop := restore.Database{Name: "shop", ID: 7}
	saved := restore.Inventory{Cluster: "a", Users: ann("write x")}
	for _, c := range []struct {
		cluster    string
		id         restore.DatabaseID
		user       string
		isDoubtful bool
	}{
		{"a", 7, "write z", false}, {"a", 9, "write x z", false}, {"a", 9, "write z", true}, {"a", 9, "write", true},
		{"a", 9, "", true}, {"b", 7, "write z", true}, {"b", 9, "write x", false}, {"b", 9, "write", false},
		{"b", 9, "", false},
	} {
		present := restore.Inventory{
			Cluster: c.cluster, Databases: []restore.Database{{Name: "shop", ID: c.id}}, Users: ann(c.user),
		}
		if got := OwnershipOf(shop, saved, present); got.IsDoubtful != c.isDoubtful {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}
