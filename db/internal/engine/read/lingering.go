package read

import (
	"hash/maphash"
	"sync/atomic"
)

// skippedAttempts is the number of reads of a text that Quick does not begin after one has exceeded its limits. It is
// also the mask of the counter in a slot.
const skippedAttempts = 1<<5 - 1

// lingering remembers the texts whose quick reads were in vain. A slot has the hash of a text, and in its lowest bits
// the number of attempts to skip. A lost update only costs an attempt.
type lingering [64]atomic.Uint64

var textSeed = maphash.MakeSeed()

func (l *lingering) slot(text string) (_ *atomic.Uint64, hash uint64) {
	hash = maphash.String(textSeed, text)
	return &l[hash%uint64(len(l))], hash &^ skippedAttempts
}

// add records that a read has exceeded the limits.
func (l *lingering) add(text string) {
	slot, hash := l.slot(text)
	slot.Store(hash | skippedAttempts)
}

// skips reports whether this attempt should be left out.
func (l *lingering) skips(text string) bool {
	slot, hash := l.slot(text)
	stored := slot.Load()
	if stored&^skippedAttempts != hash || stored == hash {
		return false
	}
	slot.Store(stored - 1)
	return true
}
