package admin

import (
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/node/session"
)

// Node 1 leads. It knows who has the write lock and who waits for it, but not where their clients are.
func TestMergeSessions(t *testing.T) {
	parts := []session.Activity{
		{ID: "a", Node: 1, Gate: "holds", Relayed: true, Progress: "5 rows"},
		{ID: "a", Node: 2, Statement: "delete from t", Database: "shop"},
		{ID: "b", Node: 1, Relayed: true, WaitsFor: "write lock", BlockedBy: "a"},
		{ID: "b", Node: 3, Database: "shop", WaitsFor: "leader"},
		{ID: "c", Node: 1, Relayed: true},                // of a member itself
		{ID: "d", Node: 1, Gate: "holds", Relayed: true}, // whose node has not answered
	}
	want := []listedSession{
		{ID: "a", Node: 2, Statement: "delete from t", Gate: "holds", Database: "shop", Progress: "5 rows"},
		{ID: "b", Node: 3, Database: "shop",
			WaitsFor: "write lock", BlockedBy: "a", BlockerStatement: "delete from t"},
		{ID: "d", Node: 1, Gate: "holds", Database: "default"},
	}
	for range 2 { // the members answer in any order
		got := mergeSessions(parts)
		slices.SortFunc(got, func(a, b listedSession) int { return strings.Compare(a.ID, b.ID) })
		if !slices.Equal(got, want) {
			t.Errorf("\n got %+v\nwant %+v", got, want)
		}
		slices.Reverse(parts)
	}
}
