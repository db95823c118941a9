package store

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"
)

// holder has locks exclusively, or waits for them. It is a transaction, a long script, or a command that needs the
// locks alone.
type holder struct {
	// owner is the session of a transaction or a script. If it is nil, purpose describes the command.
	owner   Owner
	tx      *Tx
	purpose string
	begun   time.Time
	// passive reports that its wait for a lock ends no transaction.
	passive bool

	// delayBefore is the result of Engine.Delay when it got the write lock.
	delayBefore atomic.Int64
	// interrupt ends its rehearsal. It is nil before that has begun.
	interrupt atomic.Pointer[context.CancelCauseFunc]
	// steps is the number of steps that the rehearsal will take, or 0 if it is unknown.
	steps atomic.Int64
}

// isRehearsed reports whether all nodes have begun to execute the write of the holder.
func (h *holder) isRehearsed() bool { return h.interrupt.Load() != nil }

// holderFor returns the holder for a command. Those who wait for it learn its purpose.
func holderFor(purpose string) *holder { return &holder{purpose: purpose, begun: time.Now()} }

// describe describes the holder for the error messages of those who wait for it.
func (h *holder) describe() string {
	age := time.Since(h.begun).Round(time.Millisecond)
	switch {
	case h.owner == nil:
		return fmt.Sprintf("%s, begun %v ago, has not ended", h.purpose, age)
	case h.tx == nil || h.tx.isLong():
		return fmt.Sprintf("a long write of %s, begun %v ago, has not ended: `rsqld cancel %s` ends it",
			h.owner.Describe(), age, h.owner.ShownID())
	}
	return fmt.Sprintf("the transaction of %s, begun %v ago, has not ended: %s", h.owner.Describe(), age, h.remedy())
}

// remedy is a part of the errors of both sides if a transaction has blocked a writer, which may be its own program.
func (h *holder) remedy() string {
	const readOnly = "a transaction blocks no writer if it is ReadOnly"
	if h.tx.isExclusive {
		return readOnly + ", or with txlock=concurrent (BEGIN CONCURRENT)"
	}
	return readOnly + "; a concurrent one keeps the lock after it has read or written much, changed the schema, " +
		"or inserted into a table with contended ids"
}

// name returns the id of the holder's session or its purpose, for the list of sessions. h may be nil.
func (h *holder) name() string {
	switch {
	case h == nil:
		return ""
	case h.owner == nil:
		return h.purpose
	}
	return h.owner.ShownID()
}

// idleSince is Tx.idleSince. A command and a rehearsal are never idle.
func (h *holder) idleSince() (time.Time, bool) {
	if h.tx == nil || h.isRehearsed() {
		return time.Time{}, false
	}
	return h.tx.idleSince()
}

// kill rolls back a transaction or a long write that is not proposed yet. A command cannot be ended.
func (h *holder) kill(why error) {
	if h.isRehearsed() {
		(*h.interrupt.Load())(why)
	} else if h.tx != nil {
		h.tx.Kill(why)
	}
}
