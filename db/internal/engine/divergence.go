package engine

import (
	"context"
	"crypto/sha256"
	"errors"
	"maps"
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/raft"
)

// A file can be readable and wrong. Only other nodes can tell, so the Set just supplies what they compare, and obeys
// the result. See "Copies that differ" in DESIGN.md.

// ChainsAt returns the result chain of each database after its last entry up to an index, or up to Applied if that is
// lower. It omits those that it does not know, see Engine.ChainAt.
func (s *Set) ChainsAt(index raft.Index) map[model.DatabaseID]model.Chain {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.position == nil {
		if chain, kept := s.root.ChainAt(min(index, s.root.Applied())); kept {
			return map[model.DatabaseID]model.Chain{model.DefaultID: chain}
		}
		return nil
	}
	chains := maps.Clone(s.position.Chains)
	maps.DeleteFunc(chains, func(id model.DatabaseID, _ model.Chain) bool { return s.position.Skipped[id] != 0 })
	s.trail.Rewind(chains, index)
	return chains
}

// Condemn begins the outage of a named database whose copy differs from that of the majority. Only another file ends
// it, also after a restart. holds is called while no file can be replaced, and nothing happens if it returns false.
// Neither does it for a database that waits for a verdict, which may need its file.
func (s *Set) Condemn(ctx context.Context, id model.DatabaseID, why string, holds func() bool) error {
	e, err := s.Load(id)
	if err != nil {
		return err
	}
	if err := s.halt(ctx); err != nil {
		return err
	}
	defer s.applying.release()
	if o := s.Outage(id); s.engine(id) != e || o != nil && o.Entry() != 0 || !holds() {
		return nil
	}
	s.cuts.keep(id)
	g := e.generation.Load()
	s.applier.barriers++ // a running repair must not continue with this file
	s.beginOutage(id, model.Damagef("%s has diverged: %s", g.File(), why))
	e.condemned.Store(g)
	e.txns.Lock(txn.End).Unlock()
	s.revise(id, func(p *files.SetPosition) {
		p.Disown(id)
		s.history = model.ChainHistory{}
	})
	if _, _, err := s.sync(); err != nil { // before the mark, because the wrong chain would refuse the right copy
		return err
	}
	return g.MarkDiverged(why)
}

// revise changes the result chain of a database without an entry. The caller must hold s.applying.
func (s *Set) revise(id model.DatabaseID, change func(*files.SetPosition)) {
	s.syncing.acquire()
	defer s.syncing.release()
	s.durable = raft.Base{} // the next sync includes the file
	s.mu.Lock()
	defer s.mu.Unlock()
	change(s.position)
	s.position.UpdateChain()
	s.trail.Forget(id)
	s.publish()
}

// UseKeeper sets who is asked before files are replaced. It must precede the first entry and snapshot.
func (s *Set) UseKeeper(k files.Keeper) { s.keeper = k }

// announce tells the keeper that some databases get the files of a peer, and that others lose their files without such
// a successor. The caller must hold s.applying.
func (s *Set) announce(cause files.Cause, index raft.Index, copied, lacking []model.DatabaseID) {
	if s.keeper == nil {
		return
	}
	old := make(map[model.DatabaseID]files.Generation)
	for _, id := range slices.Concat(copied, lacking) {
		old[id], _ = s.files().Find(id) // it may be damaged or missing
	}
	s.keeper.Replacing(files.Replacement{Cause: cause, Index: index, Old: old, Lacking: lacking})
}

// retain puts this node's file of a named database in the place of one from a snapshot if both end with a chain, so
// that the node keeps its own vote. It reports whether the generation has the content of this node now.
func (s *Set) retain(id model.DatabaseID, chain model.Chain, received files.Generation) (isOwn bool, err error) {
	if s.keeper == nil || id == model.DefaultID || s.DamageOf(id) != nil || !s.keeper.Trusts(id) {
		return false, nil
	}
	f, unusable := files.HoldFile(s.files(), id)
	if unusable != nil {
		return false, nil // the snapshot supplies it
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	own, life := sha256.New(), s.root.lifetime.Load()
	if f.State.Chain != chain || f.Upload != nil || f.WriteCopy(life, own) != nil {
		return false, context.Cause(life) // a stop is no reason to give up the file
	}
	other, _, err := files.HashFile(life, received.File())
	switch {
	case err != nil, other == [sha256.Size]byte(own.Sum(nil)):
		return err == nil, err
	case s.root.disk.MakeRoom("copy", f.Bytes) != nil, files.CheckPages(life, f.Conn) != nil:
		return false, context.Cause(life)
	}
	return true, s.carry(id, received)
}
