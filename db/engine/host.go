package engine

import (
	"sync/atomic"

	"github.com/rsqld/rsqld/db/internal/share"
)

// host contains what all databases of a node share: its limits, its applier, and whether its content may be used.
type host struct {
	// readSlots and readTurns limit reads, see type readers.
	readSlots, readTurns *share.Pool
	// shortPlaces and longPlaces limit compilations, see type classifier.
	shortPlaces, longPlaces *share.Pool
	// trials limits the running trials, and temp the bytes of temporary files, see type tempSpace.
	trials, temp *share.Pool
	// freeSpace returns the free disk space. Tests replace it.
	freeSpace func(dir string) (int64, error)

	activity activity
	doubts   doubts
	// writtenByAll is the sum of Engine.written.
	writtenByAll atomic.Int64
	// quarantined is the reason why the node rejects entries and reads, or nil.
	quarantined atomic.Pointer[error]
	// suspended is the error of Apply while it is suspended, or nil.
	suspended atomic.Pointer[error]
}

func newHost(c Config) *host {
	spareCores := int64(max(1, cores()-1))
	return &host{
		readSlots: share.New(share.Readers, int64(c.MaxReaders)), readTurns: share.New(share.Turns, spareCores),
		shortPlaces: share.New(share.Compilations, int64(2*cores())), longPlaces: share.New(share.LongCompilations, spareCores),
		trials: share.New(share.Trials, maxTrials), temp: share.New(share.TemporarySpace, c.MaxTempBytes), freeSpace: freeSpace,
	}
}

// resume ends a quarantine and a suspension.
func (h *host) resume() {
	h.suspended.Store(nil)
	h.quarantined.Store(nil)
	h.doubts.forgetOpen()
}
