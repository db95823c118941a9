package conflict

import "errors"

// Err ends a concurrent transaction whose statements would have other results now. Each Conflict wraps it.
var Err = errors.New("another writer has changed what it has read")

// Label identifies a text of a client, and the rows that it uses. The zero value stands for no text.
type Label struct {
	Text, Rows uint64
	// Inserts reports that Rows stands for the next id of a table. The text is then blamed only for losing an id.
	Inserts bool
	// HasConflicted reports that the text takes turns because of an earlier conflict.
	HasConflicted bool
}

// Conflict is Err with its cause.
type Conflict struct {
	// Subject names what has changed, such as "the schema". It is empty if a statement has another result.
	Subject string
	// Blamed is the text that should take turns from now on, if waiting could have prevented the conflict.
	Blamed Label
	// LostIn is the table in which an insert has lost its id, if one has. TookTurn reports that the insert has waited
	// for other inserts, so that waiting is evidently not enough.
	LostIn   string
	TookTurn bool
	// HasMovedUUIDs reports that the replay has moved values of uuid7(). That may be the only cause, so the conflict is
	// not final before a replay that keeps them has confirmed it.
	HasMovedUUIDs bool
}

func (c *Conflict) Error() string {
	if c.Subject == "" {
		return Err.Error()
	}
	return Err.Error() + ": " + c.Subject
}

func (c *Conflict) Unwrap() error { return Err }
