package hrana

import (
	"context"
	"errors"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// A client sends the log index of its last response with its next request, and a node refuses an index that a recovery
// has lost. If a response replaced that index by a newer one before any node has seen it, the client would never learn
// of the loss. So a response repeats the index of its request until a node has checked it.

// askTime limits askForIndex. A node refuses a lost index at once. Only a proxy can meet one that lags, and waits.
const askTime = time.Second

// namedIndex is what a stream knows of the index that its request has named.
type namedIndex struct {
	// unchecked is the index while responses must repeat it, and otherwise zero.
	unchecked uint64
	// isAsked reports that askForIndex has run, and isLost that it has found a loss, of which the client knows nothing.
	isAsked, isLost bool
}

// index returns the log index for a response.
func (s *stream) index() uint64 {
	if s.named.unchecked != 0 {
		return s.named.unchecked
	}
	return s.conn.Index()
}

// nameIndex begins a request that names an index, or zero. A transaction needs only one check, and the response to its
// COMMIT must have the index of that write.
func (s *stream) nameIndex(named uint64) {
	s.conn.AddMinIndex(named)
	switch continues := s.conn.Transaction() != driver.TxNone || s.lost != nil || s.lone != nil; {
	case !continues:
		s.named = namedIndex{unchecked: named}
	case s.named.unchecked != 0:
		s.named.unchecked = named
	}
}

// askForIndex precedes a statement. At other levels than session, the statement does not carry the index, but its
// client needs the newer one to read its write later. So a read at the level session lets the node check it. A query at
// the level local must wait for nothing, and promises no index.
func (s *stream) askForIndex(ctx context.Context, sql string) {
	if s.named.unchecked == 0 || s.named.isAsked || s.level == driver.LevelSession {
		return
	}
	if s.conn.Transaction() != driver.TxNone || s.level == driver.LevelLocal && sqltext.IsSelect(sql) {
		return
	}
	// A recovery continues above all indexes that it has lost, so a node that lags need not wait to know this one is not.
	if s.applied != nil && s.named.unchecked > s.applied() {
		s.named = namedIndex{}
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	s.conn.AddMinIndex(s.named.unchecked)
	results, err := s.conn.Execute(ctx, driver.Request{SQL: readSchema, Level: driver.LevelSession})
	if err == nil {
		err = results.Close()
	}
	// After any other error the index stays unchecked. The statement itself reports an outage.
	s.named.isAsked, s.named.isLost = true, errors.Is(err, driver.ErrGone)
	if err == nil {
		s.named = namedIndex{}
	}
}

// noteResult follows the beginning of a statement's result. The driver or the node answers some statements without
// looking at the database.
func (s *stream) noteResult(sql string) {
	if s.named.unchecked == 0 || s.level != driver.LevelSession {
		return
	}
	if !sqltext.First(sql).Is("begin", "savepoint", "release", "rollback", "commit", "end", "pragma", "explain") {
		s.named = namedIndex{}
	}
}

// noteWrite follows a write. Its client needs the new index, unless that would hide a known loss.
func (s *stream) noteWrite() {
	if !s.named.isLost {
		s.named = namedIndex{}
	}
}

// noteFailure follows an error. One with an index is the report of the loss, or has seen the state at that index.
func (s *stream) noteFailure(f *failure) {
	if f.index != 0 || f.Code == codeResponseLarge {
		s.noteWrite()
	}
}
