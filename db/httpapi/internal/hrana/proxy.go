package hrana

import (
	"encoding/binary"
	"math/rand/v2"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/transport/wire"
)

// In a proxy, the driver keeps the requests of a transaction, and repeats them after a failover. The commit then has
// another id, so a stream token cannot name it. The token has a random number without a session instead, and only the
// proxy can answer a repeated COMMIT.

// maxProxyStreams is the maximum number of open streams of all users. At a node, its sessions limit them.
const maxProxyStreams = 2 * MaxStreams

// isResolvable reports whether the cluster can find the commit in a stream token.
func isResolvable(id driver.CommitID) bool { return id.Session != [16]byte{} }

// journals limits the memory for the requests that the driver keeps.
type journals struct {
	limit int64 // bytes
	used  atomic.Int64
}

// journal is the part of one transaction in journals.
type journal struct {
	number    uint64 // zero until the transaction has a token
	bytes     int64
	isDropped bool
}

// extend counts the current request of a stream, and returns the commit for its token. A transaction without room
// continues, but does not survive a failover.
func (all *journals) extend(s *stream, settled bool) driver.CommitID {
	j, isOpen := &s.journal, s.conn.Transaction() != driver.TxNone
	if j.number == 0 || !isOpen {
		all.free(j)
		*j = journal{number: rand.Uint64() | 1}
	}
	if e := s.expanded; isOpen && !j.isDropped {
		size := int64(e.body + e.sql + e.held)
		j.bytes += size
		if j.isDropped = all.used.Add(size) > all.limit; j.isDropped {
			s.conn.NextCommit() // the driver drops the requests
			all.free(j)
		}
	}
	if !settled || !isOpen {
		return driver.CommitID{}
	}
	return driver.CommitID{Seq: j.number}
}

func (all *journals) free(j *journal) {
	all.used.Add(-j.bytes)
	j.bytes = 0
}

// setUpAlone executes PRAGMA foreign_keys=on in a new session that reaches no node, and reports whether the statement
// was that. It sets only a value that travels with each request. Programs send it when they connect, and expect no
// error, because on a file there is none.
func (s *stream) setUpAlone(sql string) bool {
	state, h := s.conn.State(), sqltext.ParseHead(sql)
	index, indexSize := binary.Uvarint(state)
	if len(state) > indexSize || s.inTransaction() {
		return false
	}
	if h.Pragma() != "foreign_keys" || h.Schema != "" || !h.HasValue || !h.TurnsOn() || h.Tail.Rest() != "" {
		return false
	}
	const requestedKeys, noLocalTime traits = wire.SwitchRequestedKeys << switchesShift, wire.SwitchNoLocalTime << switchesShift
	values := traitValues | traitForeignKeys | requestedKeys | noLocalTime.when(!s.conn.InUTC())
	if err := s.conn.SetState(values.state()); err != nil {
		panic(err) // state has encoded it
	}
	s.conn.SetMinIndex(index)
	s.conn.AddMinIndex(s.named.unchecked)
	return true
}
