package db

import (
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
)

// A leader up to release 0.10.0 could delete the row of a node that remained in the configuration. Its id removes it.
func TestRemovalOfUnlistedMember(t *testing.T) {
	first, _ := pairOfNodes(t, true)
	ctx, term := t.Context(), first.replica.Status().Term
	deletion := &commandpb.SetMember{Removed: true, Member: &commandpb.Member{Id: 2, Address: "127.0.0.1:1"}}
	failed := first.stores.Change(ctx, term, &commandpb.Command{Body: &commandpb.Command_SetMember{SetMember: deletion}})
	if failed != nil || len(first.Members()) != 1 || !first.replica.Status().Configuration.Member(2) {
		t.Fatalf("the list has %v: %v", first.Members(), failed)
	}
	id, failed := first.cluster.ParseMember("2")
	if failed == nil {
		failed = first.members.Remove(ctx, term, id)
	}
	if c := first.replica.Status().Configuration; failed != nil || c.Member(2) {
		t.Errorf("the configuration is %v: %v", c, failed)
	}
}
