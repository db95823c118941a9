package sqltext

// Nesting follows the transaction and the savepoints of a session through statements that succeed. The zero value is outside
// of a transaction. A copy is not affected by later statements.
type Nesting struct {
	begun bool // BEGIN has begun the transaction, so that no RELEASE ends it
	// top is the newest open savepoint if a savepoint has begun the transaction.
	top *openSavepoint
}

type openSavepoint struct {
	name  string // folded
	below *openSavepoint
}

// Open reports whether a transaction is open.
func (n *Nesting) Open() bool { return n.begun || n.top != nil }

// Outermost returns the folded name of the savepoint that has begun the transaction, if one has.
func (n *Nesting) Outermost() (name string, ok bool) {
	for s := n.top; s != nil; s = s.below {
		name = s.name
	}
	return name, n.top != nil
}

// Commits reports whether a statement would commit the transaction: it is COMMIT, or the RELEASE of the savepoint that began it.
func (n *Nesting) Commits(statement string) bool {
	if !n.Open() {
		return false
	}
	if s, _, _ := ParseSavepoint(statement); s.Verb == ReleaseSavepoint {
		found := n.find(s.Name)
		return found != nil && found.below == nil
	}
	return ParseControl(statement) == Commit
}

// Add processes the next statement.
func (n *Nesting) Add(statement string) {
	s, _, _ := ParseSavepoint(statement)
	switch control := ParseControl(statement); {
	case control == Commit, control == Rollback:
		*n = Nesting{}
	case control.Begins():
		n.begun = n.top == nil
	case n.begun, s.Verb == "":
	case s.Verb == SetSavepoint:
		n.top = &openSavepoint{FoldName(s.Name), n.top}
	default:
		if found := n.find(s.Name); found != nil && s.Verb == RollbackTo {
			n.top = found
		} else if found != nil {
			n.top = found.below
		}
	}
}

// find returns the newest savepoint with a name, or nil.
func (n *Nesting) find(name string) *openSavepoint {
	s, name := n.top, FoldName(name)
	for s != nil && s.name != name {
		s = s.below
	}
	return s
}
