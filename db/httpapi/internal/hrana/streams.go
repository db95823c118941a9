package hrana

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// streams contains the streams that wait for another request or execute one. Each has a token, which is valid for one
// request.
type streams struct {
	node uint64
	idle time.Duration // before a stream expires
	// pauses reports that a stream with a transaction is paused instead.
	pauses bool
	// journals is nil at a node.
	journals *journals
	signer   *signer

	mu    sync.Mutex // guards the fields below, and those of the streams that are named above
	last  uint64     // id of the newest stream
	open  map[uint64]*stream
	users map[string]int // number of open streams
	// paused contains the open streams that yield to others, with the longest pause first.
	paused []*stream
	// ended contains the stream tokens with which expired streams would have continued, and order their ids, the oldest first.
	ended map[uint64]uint32
	order []uint64
	// committed contains the lone commits of closed streams, for as long as a stream would wait.
	committed map[userCommit]loneCommit
	// drained is nil until drain is called. It holds a signal when a stream has ended or a request on one has.
	drained chan struct{}
	// isDrained reports that drain has returned. No further request can begin, so no transaction waits for one.
	isDrained bool
}

// userCommit is the commit of a transaction, and the user who may repeat it.
type userCommit struct {
	user string
	id   driver.CommitID
}

func newStreams(o Options) *streams {
	l := &streams{
		node: o.Node, idle: cmp.Or(o.StreamIdle, DefaultStreamIdle), pauses: o.StreamIdle == 0,
		signer: newSigner(), open: make(map[uint64]*stream), users: make(map[string]int),
		ended: make(map[uint64]uint32), committed: make(map[userCommit]loneCommit),
	}
	if o.ProxyMemory > 0 {
		l.journals = &journals{limit: int64(o.ProxyMemory)}
	}
	return l
}

// admit refuses requests that may need an open stream if their user has too many. It precedes their execution, because a
// refusal must mean that nothing was changed. Concurrent requests may therefore exceed MaxStreams.
func (l *streams) admit(user string, o outline) *refusal {
	l.mu.Lock()
	full, isDraining := l.users[user] >= MaxStreams, l.drained != nil
	isProxyFull := l.journals != nil && len(l.open) >= maxProxyStreams
	l.mu.Unlock()
	if isProxyFull && o.mayLeaveState() && !l.makeRoom(user) {
		return &refusal{status: http.StatusTooManyRequests, code: "TOO_MANY_STREAMS", message: fmt.Sprintf(
			"the proxy has its maximum of %d open streams: close streams that are no longer used", maxProxyStreams)}
	}
	if isDraining && o.mayLeaveState() {
		message := "this node is shutting down; connect to another"
		if l.journals != nil {
			message = "the proxy is shutting down; retry when it has started again"
		}
		return &refusal{status: http.StatusServiceUnavailable, code: "UNAVAILABLE", message: message}
	}
	if full && o.mayLeaveState() && !l.makeRoom(user) {
		return &refusal{status: http.StatusTooManyRequests, code: "TOO_MANY_STREAMS", message: fmt.Sprintf(
			"this user has %d open streams at this node, which is the maximum: close streams that are no longer used", MaxStreams)}
	}
	return nil
}

// drain refuses new streams, and waits until no stream has a transaction or ctx ends. It closes paused streams,
// which are probably abandoned. In the end it closes all streams with a transaction, which would block the writers of
// all nodes until this one has stopped. The others stay, because the body of a request may still be arriving.
func (l *streams) drain(ctx context.Context) {
	for l.expirePaused(func(*stream) bool { return true }) {
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.drained = make(chan struct{}, 1)
	for ctx.Err() == nil && l.hasTransaction() {
		l.mu.Unlock()
		select {
		case <-l.drained:
		case <-ctx.Done():
		}
		l.mu.Lock()
	}
	l.isDrained = true
	for _, s := range l.open {
		if !s.busy && s.conn.Transaction() != driver.TxNone {
			go l.expire(s, s.turn)
		}
	}
}

// hasTransaction reports whether the newest token of any stream belongs to a transaction. The caller holds the mutex.
func (l *streams) hasTransaction() bool {
	for _, s := range l.open {
		if s.commit != (driver.CommitID{}) {
			return true
		}
	}
	return false
}

// wakeDrain makes drain look again. The caller holds the mutex.
func (l *streams) wakeDrain() {
	select {
	case l.drained <- struct{}{}:
	default:
	}
}

// next returns the token for the next request of a stream. settled reports that the current request does not change the session
// any more. If keeps is true, the stream stays open and busy, and the caller calls wait.
func (l *streams) next(s *stream, settled bool) (token string, keeps bool) {
	switch {
	case s.lost != nil:
		if s.lone != nil {
			token = s.lone.token
		}
		if token == "" && s.continued {
			token = s.stateToken()
		}
		return token, false
	case settled && !s.hasState():
		token = s.stateToken()
		if s.lone != nil {
			s.lone.token = token
		}
		return token, false
	}
	b := streamToken{node: l.node}
	if settled {
		b.traits, b.savepoint = traitsOf(s), s.lastRelease()
	}
	if l.journals != nil {
		b.commit = l.journals.extend(s, settled)
	} else if settled && s.conn.Transaction() != driver.TxNone {
		b.commit, s.showsCommit = s.conn.NextCommit(), true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.id == 0 {
		l.last++
		s.id, s.busy = l.last, true
		l.open[s.id] = s
		l.users[s.user]++
	}
	s.turn++
	s.commit, s.sending = b.commit, make(chan struct{})
	b.stream, b.turn = s.id, s.turn
	return l.signer.encode(b), true
}

// remember stores a commit for a client that loses the answer. The cluster knows neither the pragmas of the stream, nor
// the commit of a transaction that has only read. The caller holds the mutex.
func (l *streams) remember(c userCommit, result loneCommit) {
	l.committed[c] = result
	time.AfterFunc(l.idle, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.committed, c)
	})
}

// recall returns a commit that remember has stored, or nil.
func (l *streams) recall(c userCommit) *loneCommit {
	l.mu.Lock()
	defer l.mu.Unlock()
	if result, isKnown := l.committed[c]; isKnown {
		return &result
	}
	return nil
}

// head returns the beginning of the JSON object that contains the stream token, which may be empty.
func (l *streams) head(token string) []byte { return headOf(token, l.idle) }

// headOf is like head, for a stream that expires after idle.
func headOf(token string, idle time.Duration) []byte {
	if token == "" {
		return []byte(`{"baton":null,"base_url":null`)
	}
	return fmt.Appendf(nil, `{"baton":%q,"base_url":null,"stream_ttl_ms":%d`, token, idle.Milliseconds())
}

// idleOf returns how long a stream waits for its next request at least.
func (l *streams) idleOf(s *stream) time.Duration {
	if s.interactive {
		return transactionIdle
	}
	return l.idle
}

// awaitCursor waits for the end of the response that has begun with a token. A client that drops a cursor may send its next
// request before the node has noticed that.
func (l *streams) awaitCursor(ctx context.Context, b streamToken) {
	var sending chan struct{}
	l.mu.Lock()
	if s := l.open[b.stream]; s != nil && s.turn == b.turn {
		sending = s.sending
	}
	l.mu.Unlock()
	if sending != nil {
		select {
		case <-sending:
		case <-ctx.Done():
		case <-time.After(cursorTimeout):
		}
	}
}

// acquire returns the stream of a token for one request. The token is then no longer valid, except for the repetition of a
// request that only commits.
func (l *streams) acquire(b streamToken, user, database string, onlyCommits bool) (*stream, *refusal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.open[b.stream]
	switch turn, expired := l.ended[b.stream]; {
	case expired && turn == b.turn:
		return nil, &refusal{gone: true, status: http.StatusGone, code: "STREAM_EXPIRED", message: fmt.Sprintf(
			"the stream has expired after %v without a request; its open transaction was rolled back: open a new stream and repeat the transaction, after its pragmas", l.idle)}
	case s == nil:
		return nil, gone()
	case s.user != user:
		return nil, notFound()
	case s.database != database:
		return nil, invalid(fmt.Errorf("the stream belongs to the database %s, and the request selects %s: send the same x-namespace with all its requests",
			s.database, database))
	case s.busy && s.turn <= b.turn+1:
		return nil, &refusal{status: http.StatusConflict, code: "STREAM_BUSY", message: "a request with this stream token is still being executed: repeat this one later"}
	case s.turn == b.turn:
		if s.lone = nil; onlyCommits {
			s.lone = new(loneCommit)
		}
	case s.turn == b.turn+1 && onlyCommits && s.lone != nil && s.lone.done:
		s.turn-- // the response contains the same token as the first one
	default:
		failed := notFound()
		failed.spent = !b.inTransaction() || b.commit != s.commit // otherwise the transaction of the token is still open
		return nil, failed
	}
	s.busy, s.resumed = true, true
	l.stopWaiting(s)
	return s, nil
}

// notFound returns the refusal of a stream token that is not valid.
func notFound() *refusal {
	return &refusal{status: http.StatusNotFound, code: "STREAM_NOT_FOUND",
		message: "the stream token does not belong to an open stream: it was used before, its stream is closed, or its node has stopped"}
}

// gone returns the refusal of a token whose stream does not exist any more.
func gone() *refusal {
	failed := notFound()
	failed.spent, failed.gone = true, true
	return failed
}

// wait ends a request. The stream then waits for the next one. If the client has not received the stream token, the caller calls
// lost, which closes the stream.
func (l *streams) wait(s *stream) (lost func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	turn := s.turn
	lost = func() { l.expire(s, turn) }
	timeout := lost
	if l.pauses && !s.interactive && s.conn.Transaction() != driver.TxNone {
		timeout = func() { l.pause(s, turn) }
	}
	idle := l.idleOf(s)
	if l.isDrained && s.conn.Transaction() != driver.TxNone {
		idle, timeout = 0, lost
	}
	s.busy, s.idle = false, time.AfterFunc(idle, timeout)
	s.endSending()
	l.wakeDrain()
	return lost
}

// endSending wakes the callers of awaitCursor. The caller holds the mutex of the streams.
func (s *stream) endSending() {
	if s.sending != nil {
		close(s.sending)
		s.sending = nil
	}
}

// end closes a stream that executes a request.
func (l *streams) end(s *stream) {
	l.mu.Lock()
	if s.id != 0 {
		l.remove(s)
	}
	if s.lone != nil && s.lone.done && s.commit.Seq != 0 {
		l.remember(userCommit{s.user, s.commit}, *s.lone)
	}
	l.mu.Unlock()
	s.close()
}

// remove removes an open stream. The caller holds the mutex.
func (l *streams) remove(s *stream) {
	s.endSending()
	delete(l.open, s.id)
	if l.journals != nil {
		l.journals.free(&s.journal)
	}
	l.wakeDrain()
	if l.users[s.user]--; l.users[s.user] == 0 {
		delete(l.users, s.user)
	}
}
