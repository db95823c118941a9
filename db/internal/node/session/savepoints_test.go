package session

import (
	"math/rand/v2"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// A transaction that has nothing to undo accepts the same savepoint statements as SQLite.
func TestSavepointNames(t *testing.T) {
	plain, err := sqlite.Open(":memory:", sqlite.Options{Create: true})
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Close()
	if err := plain.Exec("begin"); err != nil {
		t.Fatal(err)
	}
	verbs := []sqltext.SavepointVerb{sqltext.SetSavepoint, sqltext.ReleaseSavepoint, sqltext.RollbackTo}
	names := []string{"a", "A", "b", "ä", "Ä"}
	random := rand.New(rand.NewPCG(1, 2))
	var open savepointNames
	for i := range 2000 {
		s := sqltext.Savepoint{Verb: verbs[random.IntN(len(verbs))], Name: names[random.IntN(len(names))]}
		if got, want := open.move(s), plain.Exec(string(s.Verb)+" "+s.Name); (got == nil) != (want == nil) {
			t.Fatalf("statement %d, %v: got %v, want %v", i, s, got, want)
		}
	}
}
