package sqltext

// Control is the effect of a statement on the transaction of a session.
type Control int

// The effects.
const (
	NoControl Control = iota
	Begin
	BeginImmediate // or BEGIN EXCLUSIVE
	Commit
	Rollback
	BeginConcurrent
)

// Begins reports whether the statement begins a transaction.
func (c Control) Begins() bool { return c == Begin || c == BeginImmediate || c == BeginConcurrent }

// ParseControl returns the effect of a text that consists of one of the statements which begin or end a transaction
// (sqlite.org/lang_transaction.html), and NoControl for any other text:
//
//	BEGIN [DEFERRED | IMMEDIATE | EXCLUSIVE | CONCURRENT] [TRANSACTION [name]]
//	COMMIT [TRANSACTION [name]], END [TRANSACTION [name]]
//	ROLLBACK [TRANSACTION [name]]
//
// CONCURRENT is an extension of rsqld. ROLLBACK TO a savepoint does not end a transaction.
func ParseControl(text string) Control {
	s := NewScanner(Skip(text))
	control := NoControl
	switch {
	case s.Take("begin"):
		switch {
		case s.Take("immediate", "exclusive"):
			control = BeginImmediate
		case s.Take("concurrent"):
			control = BeginConcurrent
		default:
			s.Take("deferred")
			control = Begin
		}
	case s.Take("commit", "end"):
		control = Commit
	case s.Take("rollback"):
		control = Rollback
	default:
		return NoControl
	}
	if s.Take("transaction") && s.Rest() != "" {
		t := s.Next()
		if _, named := t.Name(); !named || t.Is("transaction", "to") {
			return NoControl
		}
	}
	if s.Rest() != "" {
		return NoControl
	}
	return control
}

// SetsForeignKeys reports whether the first statement of a text is a PRAGMA foreign_keys with a value. It has no effect
// in a transaction.
func SetsForeignKeys(text string) bool { return PragmaWithValue(text) == "foreign_keys" }

// SavepointVerb is the operation of a savepoint statement in SQL (sqlite.org/lang_savepoint.html).
type SavepointVerb string

// The savepoint statements.
const (
	SetSavepoint     SavepointVerb = "SAVEPOINT"
	ReleaseSavepoint SavepointVerb = "RELEASE"
	RollbackTo       SavepointVerb = "ROLLBACK TO"
)

// Savepoint is a savepoint statement.
type Savepoint struct {
	Verb SavepointVerb
	Name string
}

// ParseSavepoint parses the first statement of text if it is a savepoint statement, and returns the text after it:
//
//	SAVEPOINT name
//	RELEASE [SAVEPOINT] name
//	ROLLBACK [TRANSACTION] TO [SAVEPOINT] name
//
// ok is false for any other statement. It is also false for a malformed one, for which SQLite returns a better error.
func ParseSavepoint(text string) (m Savepoint, rest string, ok bool) {
	s := NewScanner(Skip(text))
	switch {
	case s.Take("savepoint"):
		m.Verb = SetSavepoint
	case s.Take("release"):
		m.Verb = ReleaseSavepoint
	case s.Take("rollback"):
		m.Verb = RollbackTo
		s.Take("transaction")
		if !s.Take("to") {
			return Savepoint{}, "", false
		}
	default:
		return Savepoint{}, "", false
	}
	name := s.Next()
	if after := s; m.Verb != SetSavepoint && name.Is("savepoint") {
		// If another word follows, "savepoint" is the keyword. Otherwise it is the name.
		if next := after.Next(); next.Kind != End && next.Kind != Semicolon {
			name, s = next, after
		}
	}
	m.Name, ok = name.Name()
	if end := s.Next(); !ok || end.Kind != End && end.Kind != Semicolon {
		return Savepoint{}, "", false
	}
	return m, s.Rest(), true
}
