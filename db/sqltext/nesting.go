package sqltext

import "slices"

// Nesting follows the transaction and the savepoints of a session through statements that succeed. The zero value is outside
// of a transaction.
type Nesting struct {
	begun bool // BEGIN has begun the transaction, so that no RELEASE ends it
	// savepoints contains the open savepoints if one of them has begun the transaction.
	savepoints []string
}

// Open reports whether a transaction is open.
func (n *Nesting) Open() bool { return n.begun || len(n.savepoints) > 0 }

// Commits reports whether a statement would commit the transaction: it is COMMIT, or the RELEASE of the savepoint that began it.
func (n *Nesting) Commits(statement string) bool {
	s, _, _ := ParseSavepoint(statement)
	return n.Open() && ParseControl(statement) == Commit || s.Verb == ReleaseSavepoint && n.find(s.Name) == 0
}

// Add processes the next statement.
func (n *Nesting) Add(statement string) {
	s, _, _ := ParseSavepoint(statement)
	switch control := ParseControl(statement); {
	case control == Commit, control == Rollback:
		*n = Nesting{}
	case control.Begins():
		n.begun = len(n.savepoints) == 0
	case n.begun, s.Verb == "":
	case s.Verb == SetSavepoint:
		n.savepoints = append(n.savepoints, s.Name)
	default:
		if at := n.find(s.Name); at >= 0 && s.Verb == RollbackTo {
			n.savepoints = n.savepoints[:at+1]
		} else if at >= 0 {
			n.savepoints = n.savepoints[:at]
		}
	}
}

// find returns the position of the newest savepoint with a name, or -1.
func (n *Nesting) find(name string) int {
	for at, open := range slices.Backward(n.savepoints) {
		if FoldName(open) == FoldName(name) {
			return at
		}
	}
	return -1
}
