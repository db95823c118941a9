package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

// A restored database is suspect if its snapshot is, or if its results differ from the archived ones. Neither proves it
// wrong: the damage may be younger than the snapshot, and the archived results may be those of a diverged leader. A
// later snapshot that is not suspect decides. If the log leads from the first snapshot to the same content and result
// chain, the first one did not have the damage that was healed.

// ErrSuspect is wrapped by the error for a database whose restored state may not be the one of the cluster.
var ErrSuspect = errors.New("the archive has no trustworthy copy")

// suspects contains the reason for each database that is suspect.
type suspects map[model.DatabaseID]error

// executionError is an error of the engine, as opposed to one of the store.
type executionError struct{ error }

func (e executionError) Unwrap() error { return e.error }

func isExecutionError(err error) bool {
	_, is := errors.AsType[executionError](err)
	return is
}

// review leaves in a result the suspects that the caller needs and that no later snapshot confirms.
func (r *Restorer) review(ctx context.Context, h *History, got *result) error {
	if err := r.confirmAhead(ctx, h, got); err != nil {
		return err
	}
	found := suspects{}
	for _, d := range got.set.Databases() {
		why := h.suspicion(got.plan.base(), d.ID)
		if why == nil {
			why = got.suspects[d.ID]
		}
		if why != nil && r.needs(d) && got.set.Outage(d.ID) == nil {
			found[d.ID] = why
		}
	}
	if got.suspects = found; len(found) == 0 {
		return nil
	}
	ids, whole := slices.Sorted(maps.Keys(found)), h.reach(got.plan.base())
	witness, exists := h.witness(got.plan.last, ids)
	if !exists || witness.Index > whole.last {
		for id, why := range found {
			found[id] = fmt.Errorf("%w, and no later snapshot confirms this state", why)
		}
		return nil
	}
	reached, err := r.hashes(ctx, h, whole.upTo(witness.Index), ids)
	if err != nil {
		return err
	}
	wanted, err := r.hashes(ctx, h, h.reach(witness).upTo(witness.Index), ids)
	if err != nil {
		return err
	}
	for id, why := range found {
		if hash, known := wanted[id]; known && hash == reached[id] {
			delete(found, id)
		} else {
			found[id] = fmt.Errorf("%w, and this state does not lead to the snapshot of entry %d", why, witness.Index)
		}
	}
	return nil
}

// witness returns the first snapshot after an entry in which none of some databases is suspect.
func (h *History) witness(after raft.Index, ids []model.DatabaseID) (Snapshot, bool) {
	for _, s := range h.usable() {
		isSuspect := func(id model.DatabaseID) bool { return h.suspicion(s, id) != nil }
		if s.Index > after && !slices.ContainsFunc(ids, isSuspect) {
			return s, true
		}
	}
	return Snapshot{}, false
}

// aside returns a Restorer with the objects of r, and with databases of its own.
func (r *Restorer) aside() *Restorer {
	other := *r
	other.suffix += "-aside"
	return &other
}

// executeAside executes a plan with databases of its own, and calls use unless the engine fails.
func (r *Restorer) executeAside(ctx context.Context, h *History, p plan, use func(result) error) (err error) {
	r = r.aside()
	if err := os.RemoveAll(r.database()); err != nil { // of an interrupted restore
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(r.database())) }()
	got, err := r.execute(ctx, h, p)
	if isExecutionError(err) {
		r.warn("a suspect state cannot be compared with a later one", err)
		return nil
	} else if err != nil {
		return err
	}
	return errors.Join(use(got), got.set.Close())
}

// hashes executes a plan, and returns the hashes of those of some databases that it leaves readable.
func (r *Restorer) hashes(
	ctx context.Context, h *History, p plan, ids []model.DatabaseID,
) (map[model.DatabaseID][sha256.Size]byte, error) {
	hashes := make(map[model.DatabaseID][sha256.Size]byte)
	return hashes, r.executeAside(ctx, h, p, func(got result) error {
		for _, d := range got.set.Databases() {
			if _, isWanted := slices.BinarySearch(ids, d.ID); !isWanted {
				continue
			}
			if hash, err := got.set.ContentHash(ctx, d.ID); err == nil {
				hashes[d.ID] = hash
			} else if !model.Damaged(err) && got.set.Outage(d.ID) == nil {
				return err
			}
		}
		return nil
	})
}

// checkSuspects returns the moments from an index on that only a wrong snapshot leads to. If the first snapshot of a
// range is right, it restores the whole range.
func (r *Restorer) checkSuspects(ctx context.Context, h *History, from raft.Index) (gaps []error, err error) {
	r = r.aside()
	for _, each := range h.Ranges() {
		first := max(each.First, h.floor(), from)
		p, missing := h.plan(Target{Index: first})
		if first > each.Last || missing != nil || !h.isSuspect(p.base()) {
			continue
		}
		r.Suspect = func(id model.DatabaseID, why error) {
			last := each.Last
			if s, exists := h.witness(first, []model.DatabaseID{id}); exists {
				last = min(last, s.Index-1)
			}
			gaps = append(gaps, fmt.Errorf("%w in epoch %s, at %s: %w; --accept-gaps-before %d accepts that",
				ErrGap, h.Epoch, entryRange(first, last), why, last+1))
		}
		set, err := r.RestoreSet(ctx, h, Target{Index: first})
		if err == nil {
			err = set.Close()
		}
		if err = errors.Join(err, os.RemoveAll(r.database())); err != nil {
			return gaps, err
		}
	}
	return gaps, nil
}
