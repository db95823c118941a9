package engine

import (
	"errors"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/verdict"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// An unforeseen error does not tell whether one node has it or all. Taken for an error of the node, it could stop the
// cluster. Taken for the result, it could be a wrong answer. So the engine only finds the entry, and its caller asks
// the other nodes. See "Entries that fail" in DESIGN.md.

// DoubtError is the error of Apply for an entry that has failed on an intact file, in a way that other nodes may or may
// not share. See Config.ConfirmErrors.
type DoubtError struct {
	Index raft.Index
	// Extended is the extended code of Err. It is negative if Err is not an error of SQLite.
	Extended int
	Err      error
	// Case is nil if the execution version makes the error a result without a verdict.
	Case *verdict.Case

	database model.DatabaseID
}

func (e *DoubtError) Error() string {
	return fmt.Sprintf("%v; it is not known yet whether a majority of the voters has this error too", e.Err)
}

func (e *DoubtError) Unwrap() error { return e.Err }

// statementError marks a doubtful code of SQLite that a statement of a user has returned.
type statementError struct{ error }

func (e statementError) Unwrap() error { return e.error }

func isOfStatement(err error) bool { return errors.As(err, new(statementError)) }

// suspicion narrows the error of a batch down to one entry. It is guarded by the writer's lock.
type suspicion struct {
	// through is the last entry that the batch may have had. Up to it, each entry is a batch.
	through raft.Index
	// first is the first entry of the batch. If it fails again, it has failed alone and on a new connection.
	first raft.Index
}

// examine handles the doubtful error of a batch. It returns nil if the entries must be executed again.
func (e *Engine) examine(batch []model.Entry, err error) error {
	if model.Damaged(err) || isOfStatement(err) {
		if damage := e.checkAfter(err); damage != nil {
			return damage
		}
	}
	first, last := batch[0].ID.Index, batch[len(batch)-1].ID.Index
	if e.suspicion.first == first {
		return e.raiseDoubt(batch[0], err)
	}
	e.log.Warn("a batch has failed: its entries are executed one at a time", "index", first, "err", err)
	e.suspicion = suspicion{through: max(e.suspicion.through, last), first: first}
	return nil
}

// raiseDoubt returns the error of Apply for an entry that has failed alone.
func (e *Engine) raiseDoubt(entry model.Entry, cause error) (err error) {
	d := &DoubtError{Index: entry.ID.Index, Extended: verdict.Failed, Err: cause, database: e.id}
	code, text := sqlite.CodeInternal, cause.Error()
	if panicked, is := errors.AsType[*model.PanicError](cause); is {
		d.Extended, text = verdict.Panicked, fmt.Sprint("panic: ", panicked.Value)
	} else if failed, is := errors.AsType[*sqlite.Error](cause); is {
		d.Extended, text = failed.Extended, failed.Message
	}
	if model.Damaged(cause) { // other codes would make clients retry, or blame their statement
		code = d.Extended
	} else {
		text += "; this is a fault in rsqld, please report it"
	}
	d.Case, err = verdict.NewCase(entry, code, strings.ReplaceAll(text, e.config.Dir, ""))
	if err != nil || !d.Case.CanFail() && model.Damaged(cause) {
		e.doubt.Store(nil)
		return errors.Join(cause, err)
	}
	d.Case.IsKnown = isOfStatement(cause)
	e.doubt.Store(d)
	return d
}

// standingDoubt returns the doubt about an entry that this process must not execute again, or nil. A verdict may rest
// on its failure, and a panic in SQLite leaks the connection.
func (e *Engine) standingDoubt(entry *model.Entry) *DoubtError {
	d := e.doubt.Load()
	if d == nil || d.Case.Entry != entry.ID || d.Case.IsFailure != (entry.Command.GetFailure() != nil) ||
		!d.Case.CanFail() && d.Extended != verdict.Panicked {
		return nil
	}
	return d
}

// decode returns the entries that can be executed next, after their verdicts. stop is the error of the entry after
// them.
func (e *Engine) decode(decoder *model.Decoder, entries []raft.Entry) (decoded []model.Entry, stop error) {
	entries, stop = e.verdicts.Replace(entries)
	if stop != nil {
		return nil, stop
	}
	decoder.Fault = e.config.ApplyFault
	decoded, stop = decoder.Decode(entries)
	switch {
	case len(decoded) > 0:
		if d := e.standingDoubt(&decoded[0]); d != nil { // of default, even if the entry now names another database
			return nil, d
		}
	case errors.Is(stop, model.ErrUndecodable): // the doubt begins when the entry is the next one
		return nil, e.raiseDoubt(model.Entry{Entry: entries[0]}, stop)
	}
	return decoded, stop
}

// Verdicts returns the verdicts that Apply and Repair obey. The caller adds those of its log.
func (s *Set) Verdicts() *verdict.Book { return &s.root.verdicts }

// Confirm makes an error the result of its entry at the next call of Apply. Only a verdict in the log makes that
// durable.
func (s *Set) Confirm(e *DoubtError) {
	switch {
	case e.Case == nil:
		s.root.doubts.confirm(e.Index, e.Extended)
	case e.Case.CanFail():
		s.Verdicts().Decide(e.Case)
	}
}

// Doubts returns the doubts with a Case that keep databases from continuing. That of default is the first one.
func (s *Set) Doubts() (open []*DoubtError) {
	for _, e := range append([]*Engine{s.root}, s.loaded()...) {
		if d := e.doubt.Load(); d != nil && e.Applied() < d.Index && !s.hasPassed(d.Index) {
			open = append(open, d)
		}
	}
	return open
}

// DoubtAt returns DoubtError.Extended of the doubtful error that this node has or had at an entry. It is 0 if the node
// has applied the entry and remembers neither such an error nor a verdict. known is false if the node has not tried the
// entry yet, or may have skipped it.
func (s *Set) DoubtAt(index raft.Index) (extended int, known bool) {
	hasPassed := s.hasPassed(index)
	if _, isReplaced := s.Verdicts().Has(index); isReplaced && hasPassed {
		return verdict.Replaced, true
	}
	for _, d := range s.Doubts() {
		if d.Index == index {
			return d.Extended, true
		}
	}
	extended = s.root.doubts.at(index, hasPassed)
	return extended, extended != 0 || hasPassed
}

// hasPassed reports whether the file of an entry is known to contain it.
func (s *Set) hasPassed(index raft.Index) bool {
	return s.Applied() >= index && !s.mayHaveSkipped(index)
}

// mayHaveSkipped reports whether an applied entry may belong to a database with an outage.
func (s *Set) mayHaveSkipped(index raft.Index) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.position != nil {
		for id, skipped := range s.position.Skipped {
			if s.position.Chains[id].Index < index && index <= skipped {
				return true
			}
		}
	}
	return false
}
