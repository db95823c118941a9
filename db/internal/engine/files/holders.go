package files

import (
	"sync"
	"sync/atomic"
)

// Some files are useful, but no row depends on them. They may take all free space, and give it back when a write, a
// copy or the reserve needs it.

// Rank is the place of a Holder in the order in which they release their space. The smallest loss comes first.
type Rank int

const (
	// ReplacedFiles are the databases that confirmed healings have replaced.
	ReplacedFiles Rank = iota
	// ExtraLog is the Raft log beyond its usual size. Without it, an absent member needs a snapshot.
	ExtraLog
	// FrozenDatabases are the old pages and dropped databases that checks, backups and snapshots read. Those jobs fail.
	FrozenDatabases
	// ChangeFeeds are the recorded changes. Readers that still need them are told of the gap.
	ChangeFeeds
	ranks
)

// A request names the first Rank that keeps its space. Nothing can replace recorded changes, and all nodes would lose
// them together. So feeds do not give way to copies, nor to large work that may yet turn out not to fit.
const (
	AllHolders  = ranks
	ExceptFeeds = ChangeFeeds
)

// Holder has files that it can give up. Its methods are called concurrently, and by writers, so they must not wait for
// a writer or for the applier.
type Holder interface {
	// Spare returns about how many bytes Release can free.
	Spare() int64
	// Release frees at least so many bytes, or all that it can.
	Release(bytes int64)
}

// slowHolder is a Holder whose Release only starts the work. Spare includes the bytes until they are free.
type slowHolder interface {
	// Await waits a limited time for that work. It reports whether there has been any recently.
	Await() bool
}

// Holders is the list of what gives space back on a node.
type Holders struct {
	byRank [ranks]atomic.Pointer[Holder]
	// releasing is held while a lack is measured and remedied, so that requests with the same lack release only once.
	releasing sync.Mutex
}

// Set sets the holder of a rank.
func (hs *Holders) Set(r Rank, h Holder) { hs.byRank[r].Store(&h) }

// before returns the holders that precede a rank.
func (hs *Holders) before(end Rank) (list []Holder) {
	for r := range end {
		if h := hs.byRank[r].Load(); h != nil {
			list = append(list, *h)
		}
	}
	return list
}

// Release frees the bytes that are missing. It frees nothing if all holders together have too few, because a request
// that fails anyway must cost nothing.
func (hs *Holders) Release(keeps Rank, missing func() int64) {
	hs.releasing.Lock()
	defer hs.releasing.Unlock()
	releaseIfEnough(hs.before(keeps), missing())
}

// Refill frees as many of the missing bytes as possible. It is for the reserve, of which each part helps a deletion.
func (hs *Holders) Refill(keeps Rank, missing func() int64) {
	hs.releasing.Lock()
	defer hs.releasing.Unlock()
	release(hs.before(keeps), missing())
}

// Await waits until the released space is free, and reports whether any has recently become free with a delay. A writer
// must not call it, because the compaction of the log waits for all writers.
func (hs *Holders) Await() (wasDelayed bool) {
	for _, h := range hs.before(ranks) {
		if slow, is := h.(slowHolder); is && slow.Await() {
			wasDelayed = true
		}
	}
	return wasDelayed
}

func releaseIfEnough(holders []Holder, bytes int64) {
	var spare int64
	for i := 0; i < len(holders) && spare < bytes; i++ {
		spare += holders[i].Spare()
	}
	if spare >= bytes {
		release(holders, bytes)
	}
}

func release(holders []Holder, bytes int64) {
	for i := 0; i < len(holders) && bytes > 0; i++ {
		if spare := holders[i].Spare(); spare > 0 {
			holders[i].Release(bytes)
			bytes -= spare
		}
	}
}
