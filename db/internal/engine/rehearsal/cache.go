package rehearsal

import (
	"fmt"

	"github.com/rsqld/rsqld/db/internal/memory"
	"github.com/rsqld/rsqld/db/sqlite"
)

const (
	// maxLoans is the number of writers that can have a larger cache at the same time. A database has one long
	// write at a time, so no tenant can take all.
	maxLoans = 2
	// roomPerLoan is how many times the memory for requests must have room for a loan. The pages count as the memory of
	// the write, which must not fail because of them, or make other requests fail.
	roomPerLoan = 4
)

// CacheLender enlarges the page cache of a writer during a rehearsal. The writers of named databases have small ones,
// because many can be open. A long write would then write a page of an index to the log almost each time it changes it.
// A write that gets no loan does not wait, and is only slower. Its methods may be called concurrently.
type CacheLender struct {
	memory *memory.Budget
	bytes  int
	loans  chan struct{}
}

// NewCacheLender returns the lender of a node, whose caches have so many bytes.
func NewCacheLender(budget *memory.Budget, bytes int) *CacheLender {
	return &CacheLender{memory: budget, bytes: bytes, loans: make(chan struct{}, maxLoans)}
}

// lend enlarges a cache of usual bytes until giveBack is called, if there is room.
func (l *CacheLender) lend(conn *sqlite.Conn, usual int) (giveBack func(staysOpen bool) error, err error) {
	none := func(bool) error { return nil }
	if usual >= l.bytes || l.memory.Room() < roomPerLoan*int64(l.bytes) {
		return none, nil
	}
	select {
	case l.loans <- struct{}{}:
	default:
		return none, nil
	}
	if err := resizeCache(conn, l.bytes); err != nil {
		<-l.loans
		return nil, err
	}
	return func(staysOpen bool) error {
		defer func() { <-l.loans }()
		if !staysOpen {
			return nil
		}
		return resizeCache(conn, usual) // the rehearsal has written all changed pages, so this frees them
	}, nil
}

func resizeCache(conn *sqlite.Conn, bytes int) error {
	if err := conn.Exec(fmt.Sprint("PRAGMA cache_size=", -(bytes >> 10))); err != nil { // negative: in KiB
		return fmt.Errorf("changing the size of the page cache: %w", err)
	}
	return nil
}
