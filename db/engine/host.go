package engine

import "sync/atomic"

// host contains what all databases of a node share: its limits, its applier, and whether its content may be used.
type host struct {
	// readSlots and readTurns limit reads, see type readers.
	readSlots, readTurns chan struct{}
	// shortPlaces and longPlaces limit compilations, see type classifier.
	shortPlaces, longPlaces chan struct{}
	// trials contains a token for each running trial.
	trials chan struct{}
	temp   tempSpace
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
	spareCores := max(1, cores()-1)
	return &host{
		readSlots: make(chan struct{}, c.MaxReaders), readTurns: make(chan struct{}, spareCores),
		shortPlaces: make(chan struct{}, 2*cores()), longPlaces: make(chan struct{}, spareCores),
		trials: make(chan struct{}, maxTrials), freeSpace: freeSpace,
	}
}

// resume ends a quarantine and a suspension.
func (h *host) resume() {
	h.suspended.Store(nil)
	h.quarantined.Store(nil)
	h.doubts.forgetOpen()
}
