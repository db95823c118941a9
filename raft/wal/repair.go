package wal

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/rsqld/rsqld/raft"
)

// Repaired is the result of Repair and AcceptLoss.
type Repaired struct {
	// Damage is the damage that was found, or nil if the log was not changed.
	Damage *CorruptionError
	// Base is the entry before the first one of the new log, Last its last entry.
	Base, Last raft.EntryID
	// Lost, if not zero, is the newest missing entry that this node may have acknowledged. The entries after Last up to
	// Lost are missing. Repair stores it in HardState.Acked, AcceptLoss does not.
	Lost raft.EntryID
}

// Repair replaces a damaged log with one that Open accepts, and preserves the promises of this node. machine is the
// position of the state machine, which the caller must have made durable. The new log begins after it, so damage to
// earlier entries has no effect. Repair also handles a log that begins after an entry which the machine lacks, which
// Open cannot detect.
//
// The new log keeps the contiguous entries after the machine's position, also across damage to entries that were
// rewritten later. If entries are missing that this node may have acknowledged, the newest of them becomes
// HardState.Acked: until the log reaches it again, package raft does not campaign and votes only for candidates that
// hold it (CTRL, FAST'18). The hard state comes from the newest valid record or header. If entries are missing, the
// node also enters a new term in which it has voted for itself, because a damaged record may have contained another
// vote.
//
// If other nodes cannot restore the missing entries, Repair changes nothing and returns raft.ErrLost: on the only
// voter, and if the end of the log is unknown and with it the acknowledgements and votes of this node.
//
// The new log is one segment, which becomes valid with its rename. After a crash there is either the old log or the new
// one. The next Open removes the damaged files.
func Repair(o Options, machine raft.Base) (Repaired, error) { return repair(o, machine, false) }

// AcceptLoss is Repair without refusals, for an operator who accepts the loss of entries. The node forgets its
// acknowledgements. In a cluster with other voters this can undo acknowledged writes. Removing the node and joining a
// new one cannot.
func AcceptLoss(o Options, machine raft.Base) (Repaired, error) { return repair(o, machine, true) }

func repair(o Options, machine raft.Base, accept bool) (done Repaired, err error) {
	if o, err = o.withDefaults(); err != nil {
		return done, err
	}
	w := newWAL(o)
	v, err := newSurvey(w)
	defer func() { err = errors.Join(err, v.close()) }()
	if err != nil {
		return done, err
	}
	v.checkReach(machine.Applied)
	k := v.keep(machine.Applied)
	done = Repaired{Damage: v.damage, Base: machine.Applied, Last: k.last, Lost: k.lost}
	acked := v.tip.hard.Acked
	if v.damage == nil && !(accept && k.last.Compare(acked) < 0) {
		return Repaired{}, nil
	}
	if !accept {
		if err := v.checkRecoverable(o.Node, machine, k.lost); err != nil {
			return done, err
		}
	}
	hard := v.tip.hard
	hard.Term = max(hard.Term, k.last.Term, k.lost.Term)
	if k.lost != (raft.EntryID{}) || accept {
		hard.Term, hard.Vote = hard.Term+1, o.Node
	}
	switch {
	case accept:
		hard.Acked = raft.EntryID{}
	case k.lost.Compare(acked) > 0:
		hard.Acked = k.lost
	}
	if err := w.replace(v, machine, k, hard); err != nil {
		return done, fmt.Errorf("repairing the log: %w", err)
	}
	return done, nil
}

// checkReach records damage if the log begins after the next entry that the state machine needs, because its oldest
// segments are missing.
func (v *survey) checkReach(applied raft.EntryID) {
	if v.damage != nil || len(v.epochs) == 0 {
		return
	}
	if base := v.epochs[0].base; applied.Index < base.Index {
		v.damage = &CorruptionError{Segment: v.live[0].name, First: applied.Index + 1, Last: base.Index, Err: errOldestMissing}
	}
}

// errOldestMissing is the cause of damage if the oldest segments are missing.
var errOldestMissing = errors.New("segments before it are missing")

// checkRecoverable returns an error if this node must not start without the missing entries.
func (v *survey) checkRecoverable(self raft.ID, machine raft.Base, lost raft.EntryID) error {
	if v.endUnknown != nil {
		return fmt.Errorf("%w: the end of the log is unknown (%w), and with it the acknowledgements and votes of this node",
			raft.ErrLost, v.endUnknown)
	}
	if lost == (raft.EntryID{}) {
		return nil
	}
	newest := machine.Configuration
	if c := v.configuration(); c.Index > machine.ConfigurationIndex {
		newest = c.Configuration
	}
	if onlyVoter(newest, self) {
		return fmt.Errorf("%w: %w, and no other node has the entries, because this node is the only voter", raft.ErrLost, v.damage)
	}
	return nil
}

// kept is the part of a damaged log that the new log contains.
type kept struct {
	// parts are contiguous and end with last.
	parts []part
	last  raft.EntryID
	// lost is the last entry of the damaged log, or zero if it is kept.
	lost raft.EntryID
}

// part contains the entries first … last of an epoch.
type part struct {
	epoch       *epoch
	first, last raft.Index
}

// keep selects the entries of the new log. They follow applied, which is committed.
//
// An epoch whose base is in an earlier epoch continues that one, because equal ids mean equal logs up to there (Log
// Matching). If this chain reaches back to applied, no entry is missing. Otherwise keep selects the newest epoch that
// holds applied. Its last entries may have been truncated later; a leader then truncates them again.
func (v *survey) keep(applied raft.EntryID) kept {
	k := kept{last: applied}
	if len(v.epochs) == 0 {
		return k
	}
	end := v.last()
	chain := v.chain()
	for i := len(chain) - 1; i >= 0; i-- {
		if p := chain[i]; p.epoch.holds(applied) && applied.Index <= p.last {
			chain[i].first = applied.Index + 1
			k.parts, k.last = chain[i:], end
			return k
		}
	}
	for _, e := range slices.Backward(v.epochs) {
		if e.holds(applied) {
			k.parts, k.last = []part{{e, applied.Index + 1, e.last.Index}}, e.last
			break
		}
	}
	if k.last.Compare(end) < 0 {
		k.lost = end
	}
	return k
}

// chain returns the parts of the log that are known to lead to its end, oldest first.
func (v *survey) chain() (parts []part) {
	e := v.newest()
	parts = []part{{e, e.base.Index + 1, e.last.Index}}
	base := e.base
	for i := len(v.epochs) - 2; i >= 0; i-- {
		if e := v.epochs[i]; e.holds(base) {
			parts = append([]part{{e, e.base.Index + 1, base.Index}}, parts...)
			base = e.base
		}
	}
	return parts
}

// replace creates a segment that begins a new log at the machine's base and contains the kept entries. Its sequence
// number is higher than all existing ones.
func (w *WAL) replace(v *survey, machine raft.Base, k kept, hard raft.HardState) error {
	sequence := uint64(0)
	for _, old := range slices.Concat(v.dead, v.live) {
		sequence = max(sequence, old.sequence+1)
	}
	s := w.newSegment(sequence)
	s.tip = tip{number: v.tip.number + 1, hard: hard} // greater than the number of a marker
	s.beginAt(&machine)
	file, err := w.options.Files.Open(w.path(nextPart), os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	err = w.copy(file, s, k)
	if err == nil {
		err = w.writeHeader(file, s, nil)
	}
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return errors.Join(err, discard(w.options.Files, w.path(nextPart)))
	}
	if err := w.options.Files.Rename(w.path(nextPart), w.path(s.name)); err != nil {
		return err
	}
	return w.options.Files.SyncDir(w.options.Dir)
}

// copy writes the kept entries after the space for the header, and fills the rest of the segment with zeros.
func (w *WAL) copy(file File, s *segment, k kept) error {
	r := record{previous: s.chain, number: s.number, hard: s.hard, before: s.base}
	for _, p := range k.parts {
		err := p.epoch.each(p.first, p.last, func(entries []raft.Entry) error {
			r.number++
			r.entries = entries
			w.buffer = r.append(w.buffer[:0], s.placed(s.end))
			if s.end+int64(len(w.buffer))+recordHeader+lastPage > maxFile {
				return fmt.Errorf("%w: more than %d bytes of entries are not applied", ErrTooLarge, MaxRecord)
			}
			if _, err := file.WriteAt(w.buffer, s.end); err != nil {
				return err
			}
			s.end += int64(len(w.buffer))
			r.previous = chain(r.previous, w.buffer)
			r.before = entries[len(entries)-1].ID
			return nil
		})
		if err != nil {
			return err
		}
	}
	s.size = max(s.end+recordHeader+lastPage, min(FirstSegmentSize, w.options.SegmentSize))
	return fill(file, s.end, s.size)
}

// each calls f with the entries first … last of each record. The entries are valid only during the call.
func (e *epoch) each(first, last raft.Index, f func([]raft.Entry) error) error {
	if first > last {
		return nil
	}
	var r record
	for at := e.find(first); at.segment < len(e.segments) && at.first(&e.index) <= last; at = at.next(&e.index) {
		s, ref, live := e.segments[at.segment], at.ref(&e.index), at.last(&e.index)
		b := make([]byte, ref.length)
		if _, err := s.file.ReadAt(b, int64(ref.offset)); err != nil {
			return fmt.Errorf("reading %s at %d: %w", s.name, ref.offset, err)
		}
		if err := r.decode(b, s.placed(int64(ref.offset))); err != nil {
			return fmt.Errorf("reading %s at %d: %w: it was valid before", s.name, ref.offset, err)
		}
		entries := r.entries[max(first, ref.first)-ref.first : min(last, live)-ref.first+1]
		if err := f(entries); err != nil {
			return err
		}
	}
	return nil
}
