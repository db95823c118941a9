package store

import (
	"fmt"
	"time"
)

// holder has locks exclusively, or waits for them. It is a transaction, or a command that needs the locks alone.
type holder struct {
	// tx is the transaction. If it is nil, purpose describes the command.
	tx      *Tx
	purpose string
	begun   time.Time
	// passive reports that its wait for a lock ends no transaction.
	passive bool
}

// holderFor returns the holder for a command. Those who wait for it learn its purpose.
func holderFor(purpose string) *holder { return &holder{purpose: purpose, begun: time.Now()} }

// describe describes the holder for the error messages of those who wait for it.
func (h *holder) describe() string {
	age := time.Since(h.begun).Round(time.Millisecond)
	if h.tx == nil {
		return fmt.Sprintf("%s, begun %v ago, has not ended", h.purpose, age)
	}
	return fmt.Sprintf("the transaction of %s, begun %v ago, has not ended: %s", h.tx.owner.Describe(), age, lockRemedy)
}

// name returns the id of the holder's session or its purpose, for the list of sessions. h may be nil.
func (h *holder) name() string {
	switch {
	case h == nil:
		return ""
	case h.tx == nil:
		return h.purpose
	}
	return h.tx.owner.ShownID()
}

// idleSince is Tx.idleSince. A command is never idle.
func (h *holder) idleSince() (time.Time, bool) {
	if h.tx == nil {
		return time.Time{}, false
	}
	return h.tx.idleSince()
}

// kill rolls back a transaction. A command cannot be ended.
func (h *holder) kill(why error) {
	if h.tx != nil {
		h.tx.Kill(why)
	}
}
