package stateless

import (
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Temporaries follows the texts of a request that continues after errors. If an error leaves it without a temporary
// object that it has asked for, it must stop: the statements that are meant for that object would use a real one of
// the same name. Only an error makes it parse the texts.
type Temporaries struct {
	last    string
	earlier []string // the other texts of the transaction of last; an empty one means earlier requests
	isLost  bool
}

// Add notes the next text, and whether a transaction is open before it.
func (t *Temporaries) Add(sql string, inTransaction bool) {
	if inTransaction {
		t.earlier = append(t.earlier, t.last)
	} else {
		t.earlier = nil
	}
	t.last = sql
}

// Fail notes that the last text has failed or was denied, and whether its transaction is still open.
func (t *Temporaries) Fail(isDenied, inTransaction bool) {
	undoes := !inTransaction && len(t.earlier) > 0
	// The texts of an earlier request are unknown, but a node denies the end of a transaction for a temporary object.
	mayHide := undoes && isDenied && t.earlier[0] == ""
	if createsTemporary(t.last) || mayHide || (undoes && slices.ContainsFunc(t.earlier, createsTemporary)) {
		t.isLost = true
	}
}

// IsLost reports whether the request must stop.
func (t *Temporaries) IsLost() bool { return t.isLost }

func createsTemporary(text string) bool {
	for statement := range sqltext.Statements(text) {
		if h := sqltext.ParseHead(statement); h.Verb.Is("create") && policy.IsTemporary(h) {
			return true
		}
	}
	return false
}
