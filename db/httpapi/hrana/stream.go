package hrana

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// Limits of streams.
const (
	// DefaultStreamIdle is the default of Options.StreamIdle.
	DefaultStreamIdle = 10 * time.Second
	// MaxStreams is the maximum number of open streams of a user at one node.
	MaxStreams = 1000
	// MaxStored is the maximum size of the texts that store_sql may store for a stream, in bytes.
	MaxStored = 4 << 20
	// storedOverhead is added to the size of each stored text.
	storedOverhead = 64
	// maxEnded is the number of expired streams that a node remembers, to report their end.
	maxEnded = 4096
)

// stream is a session of the driver that a client uses for several HTTP requests.
type stream struct {
	user    string
	conn    *driver.Conn
	release func(reuse bool)
	// sql contains the texts of store_sql, and stored is their size.
	sql    map[int32]string
	stored int
	// changed is set after the client has changed PRAGMA foreign_keys, which following requests depend on.
	changed bool
	// resumed is set if the request contained a stream token.
	resumed bool
	// lost is the commit whose result a repeated request needs, or nil.
	lost *driver.CommitID

	// The fields below belong to streams. id is zero until the stream has a token.
	id   uint64
	turn uint64
	busy bool
	idle *time.Timer
}

// hasState reports whether the next request of the client depends on this one.
func (s *stream) hasState() bool {
	return s.conn.Transaction() != driver.TxNone || len(s.sql) > 0 || s.changed
}

// close rolls back the transaction and returns the session. A session that had a token is not used again, because the
// cluster keeps only the result of its last write, which may be a commit.
func (s *stream) close() {
	// Reset does not need the context of a request: it bounds its duration itself.
	err := s.conn.Reset(context.Background())
	s.release(err == nil && s.conn.Connected() && s.id == 0 && s.lost == nil)
}

func (s *stream) store(id int32, sql string) *failure {
	s.forget(id)
	size := len(sql) + storedOverhead
	if s.stored+size > MaxStored {
		return &failure{Message: fmt.Sprintf("the stored texts of this stream exceed %d bytes: remove some with close_sql", MaxStored), Code: codeInput}
	}
	if s.sql == nil {
		s.sql = make(map[int32]string)
	}
	s.sql[id] = sql
	s.stored += size
	return nil
}

func (s *stream) forget(id int32) {
	if sql, known := s.sql[id]; known {
		s.stored -= len(sql) + storedOverhead
		delete(s.sql, id)
	}
}

// resolve returns the SQL of a text.
func (s *stream) resolve(t text) (string, *failure) {
	if t.SQL != nil {
		return *t.SQL, nil
	}
	sql, known := s.sql[*t.SQLID]
	if !known {
		return "", &failure{Message: fmt.Sprintf("no text is stored under sql_id %d", *t.SQLID), Code: codeInput}
	}
	return sql, nil
}

// streams contains the streams that wait for another request or execute one. Each has a token, which is valid for one
// request.
type streams struct {
	node   uint64
	idle   time.Duration // before a stream expires
	signer *signer

	mu    sync.Mutex // guards the fields below, and those of the streams that are named above
	last  uint64     // id of the newest stream
	open  map[uint64]*stream
	users map[string]int // number of open streams
	// ended contains the stream tokens with which expired streams would have continued, and order their ids, the oldest first.
	ended map[uint64]uint64
	order []uint64
}

func newStreams(node uint64, idle time.Duration) *streams {
	return &streams{node: node, idle: idle, signer: newSigner(), open: make(map[uint64]*stream), users: make(map[string]int), ended: make(map[uint64]uint64)}
}

// keep adds a stream, which is busy, if it has no token yet. It returns the token for the next request.
func (l *streams) keep(s *stream) (string, *refusal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.id == 0 {
		if l.users[s.user] >= MaxStreams {
			return "", &refusal{status: http.StatusTooManyRequests, code: "TOO_MANY_STREAMS", message: fmt.Sprintf(
				"this user has %d open streams at this node, which is the maximum: close streams that are no longer used", MaxStreams)}
		}
		l.last++
		s.id, s.busy = l.last, true
		l.open[s.id] = s
		l.users[s.user]++
	}
	s.turn++
	return l.signer.encode(streamToken{node: l.node, stream: s.id, turn: s.turn, commit: s.conn.NextCommit()}), nil
}

// head returns the beginning of the JSON object that contains the stream token, which may be empty.
func (l *streams) head(token string) []byte {
	if token == "" {
		return []byte(`{"baton":null,"base_url":null`)
	}
	return fmt.Appendf(nil, `{"baton":%q,"base_url":null,"stream_ttl_ms":%d`, token, l.idle.Milliseconds())
}

// acquire returns the stream of a token for one request. The token is then no longer valid.
func (l *streams) acquire(b streamToken, user string) (*stream, *refusal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.open[b.stream]
	switch turn, expired := l.ended[b.stream]; {
	case expired && turn == b.turn:
		return nil, &refusal{status: http.StatusGone, code: "STREAM_EXPIRED", message: fmt.Sprintf(
			"the stream has expired after %v without a request; its open transaction was rolled back: open a new stream and repeat the transaction", l.idle)}
	case s == nil:
		return nil, notFound(true)
	case s.user != user || s.turn != b.turn && s.turn != b.turn+1:
		return nil, notFound(false)
	case s.busy:
		return nil, &refusal{status: http.StatusConflict, code: "STREAM_BUSY", message: "a request with this stream token is still being executed: repeat this one later"}
	case s.turn != b.turn:
		return nil, notFound(false)
	}
	s.busy, s.resumed = true, true
	s.idle.Stop()
	return s, nil
}

// notFound returns the refusal of a stream token. gone reports that its stream does not exist any more.
func notFound(gone bool) *refusal {
	return &refusal{gone: gone, status: http.StatusNotFound, code: "STREAM_NOT_FOUND", message: "the stream token does not belong to an open stream: it was used before, its stream is closed, or the node has restarted; an open transaction was rolled back"}
}

// wait ends a request. The stream then waits for the next one. If the client has not received the stream token, the caller calls
// lost, which closes the stream.
func (l *streams) wait(s *stream) (lost func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	turn := s.turn
	lost = func() { l.expire(s, turn) }
	s.busy, s.idle = false, time.AfterFunc(l.idle, lost)
	return lost
}

// expire closes a stream unless it has received another request.
func (l *streams) expire(s *stream, turn uint64) {
	l.mu.Lock()
	expired := !s.busy && s.turn == turn && l.open[s.id] == s
	if expired {
		l.remove(s)
		s.idle.Stop()
		if l.order = append(l.order, s.id); len(l.order) > maxEnded {
			delete(l.ended, l.order[0])
			l.order = l.order[1:]
		}
		l.ended[s.id] = turn
	}
	l.mu.Unlock()
	if expired {
		s.close()
	}
}

// end closes a stream that executes a request.
func (l *streams) end(s *stream) {
	l.mu.Lock()
	if s.id != 0 {
		l.remove(s)
	}
	l.mu.Unlock()
	s.close()
}

// remove removes an open stream. The caller holds the mutex.
func (l *streams) remove(s *stream) {
	delete(l.open, s.id)
	if l.users[s.user]--; l.users[s.user] == 0 {
		delete(l.users, s.user)
	}
}
