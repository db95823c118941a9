package writer

import (
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/raft"
)

// SetPace sets a function, or nil, that is called every StepsPerCount steps and ends the statement if it returns false.
// No entry may be executed while there is one.
func (w *Writer) SetPace(pace func() bool) { w.pace = pace }

// Rehearse executes a long write before its entry exists, and leaves the SQLite transaction open. age is that of the
// cluster. isLeader reports that the command gets no entry if it fails here. pace is that of SetPace.
//
// If HasRehearsed is true afterwards, the next batch must begin with the entry of the command. In every other case the
// caller must close the writer.
func (w *Writer) Rehearse(c *commandpb.Command, age int64, isLeader bool, pace func() bool) (*model.Result, error) {
	w.isDeciding = isLeader
	defer func() { w.isDeciding = false }()
	w.SetPace(pace)
	defer w.SetPace(nil)
	if err := w.Begin(); err != nil {
		return nil, err
	}
	if r, err := w.recallEarly(c, age); r != nil || err != nil {
		return r, err
	}
	r, err := w.perform(0, c)
	if err != nil || r.Err != nil && !r.Partial {
		return r, err
	}
	if err := errors.Join(w.Conn.Flush(), w.Conn.TakeRefusal()); err != nil {
		return nil, err
	}
	w.rehearsed = r
	return r, nil
}

// recallEarly is Recall for a rehearsal. Its entry does not check the session again, which may expire meanwhile.
func (w *Writer) recallEarly(c *commandpb.Command, age int64) (*model.Result, error) {
	defer func(before system.Times) { w.State.Times = before }(w.State.Times)
	w.State.PassEntry(model.Entry{Command: c, Age: age})
	r, err := w.Recall(0, c)
	if r != nil && c.GetTransaction() != nil && errors.Is(r.Err, system.ErrSessionExpired) {
		return nil, err // it was valid when the transaction began, and a commit is proposed only once
	}
	return r, err
}

// HasRehearsed reports whether the transaction of Rehearse waits for its entry.
func (w *Writer) HasRehearsed() bool { return w.rehearsed != nil }

// adopt returns the result of the rehearsal as that of its entry.
func (w *Writer) adopt(index raft.Index) *model.Result {
	r := *w.rehearsed
	w.rehearsed, r.Index = nil, index
	return &r
}

// isAsRehearsed reports whether a command was rehearsed on the current state.
func (w *Writer) isAsRehearsed(c *commandpb.Command) bool {
	return c.Rehearsed != nil && c.Rehearsed.Chain == w.State.Chain.Hash
}

// checkRehearsed refuses a long write on another state than that of its rehearsal, where nothing bounds its work.
func (w *Writer) checkRehearsed(c *commandpb.Command) error {
	const why = "the entries before it are not those of its rehearsal"
	switch {
	case c.Rehearsed == nil || w.isAsRehearsed(c):
		return nil
	case c.GetScript() != nil:
		return fmt.Errorf("%w: %s", model.ErrHeavy, why)
	}
	return fmt.Errorf("%w: %s", model.ErrStepDiffers, why)
}
