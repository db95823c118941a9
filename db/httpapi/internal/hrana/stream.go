package hrana

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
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
	// cursorTimeout is how long a request waits for the end of the cursor that has sent its stream token.
	cursorTimeout = 5 * time.Second
	// maxEnded is the number of expired streams that a node remembers, to report their end.
	maxEnded = 4096
)

// stream is a session of the driver that a client uses for several HTTP requests.
type stream struct {
	user     string
	database string
	conn     *driver.Conn
	release  func(reuse bool)
	// sql contains the texts of store_sql, and stored is their size.
	sql    map[int32]string
	stored int
	all    *storedSizes // of all streams
	// expanded belongs to the current HTTP request.
	expanded *expansion
	// continued is set if the session has begun with the state in a token.
	continued bool
	// interactive is set for a stream of /v1/session. Its client keeps the values of the session.
	interactive bool
	// resumed is set if the request contained a stream token.
	resumed bool
	tx      txState
	// holdsLock publishes driver.TxInfo.HoldsLock, because other requests must not use conn.
	holdsLock atomic.Bool
	// journal describes the open transaction in a proxy.
	journal journal
	// level is that of the request.
	level driver.Level
	named namedIndex
	// applied is [Options.Applied].
	applied func() uint64
	// lost is the commit of another stream whose result a repeated request needs, or nil.
	lost *driver.CommitID
	// lone is the commit of the last request if it did nothing else. Otherwise it is nil.
	lone *loneCommit

	// The fields below belong to streams. id is zero until the stream has a token.
	id   uint64
	turn uint32
	busy bool
	idle *time.Timer
	// isPaused reports that the stream is in streams.paused.
	isPaused bool
	// showsCommit reports that a token has contained the id of a commit of the session.
	showsCommit bool
	// commit is that of the newest token.
	commit driver.CommitID
	// sending is closed when the request that has received the newest token ends. Then it is nil.
	sending chan struct{}
}

// loneCommit is the result of a request that only commits. A repetition of the request receives it too.
type loneCommit struct {
	done bool
	err  error
	// token is the state token in the answer, if it had one.
	token string
}

// hasState reports whether the next request of the client depends on this one.
func (s *stream) hasState() bool {
	return s.conn.Transaction() != driver.TxNone || len(s.sql) > 0 || s.tx.awaitsRelease()
}

// commits reports whether a statement would commit the open transaction.
func (s *stream) commits(sql string) bool { return new(s.conn.TxInfo().Nesting).Commits(sql) }

// close rolls back the transaction and returns the session. A session whose commit was in a token is not used again,
// because the cluster keeps only the result of its last write.
func (s *stream) close() {
	for id := range s.sql {
		s.forget(id)
	}
	// Reset does not need the context of a request: it bounds its duration itself.
	err := s.conn.Reset(context.Background())
	s.release(err == nil && s.conn.Connected() && !s.showsCommit && s.lost == nil)
}

// commitOnce commits the transaction. For a repeated request it returns the result of the first attempt.
func (s *stream) commitOnce(ctx context.Context) error {
	switch {
	case s.lost != nil:
		return s.resolveCommit(ctx)
	case s.lone == nil:
		return s.conn.Commit(ctx)
	case !s.lone.done:
		*s.lone = loneCommit{done: true, err: s.conn.Commit(ctx)}
	}
	return s.lone.err
}

// resolveCommit asks the cluster for the result of the commit of a stream that is gone.
func (s *stream) resolveCommit(ctx context.Context) error {
	hasSucceeded := s.lone != nil && s.lone.err == nil
	if s.lone != nil && errors.Is(s.lone.err, driver.ErrConflict) {
		return s.lone.err
	}
	if !isResolvable(*s.lost) {
		if hasSucceeded {
			return nil
		}
		return &failure{Code: codeUnknown, Message: unknown("the proxy does not have this stream any more").message}
	}
	err := s.conn.ResolveCommit(ctx, *s.lost)
	switch failed, is := errors.AsType[*driver.Error](err); {
	case !is:
	case failed.Class == driver.ClassSession, failed.Class == driver.ClassProtocol:
		const cause = "the cluster does not have the result of this commit any more"
		return &failure{Code: codeUnknown, Message: unknown(cause).message}
	case failed.Class == driver.ClassNoQuorum && failed.Retry == driver.RetryTransaction:
		// The cluster knows only that its log lacks the commit.
		if hasSucceeded {
			return nil
		}
		failed.Message = "the transaction was not committed, or has written nothing: repeat the transaction"
	}
	return err
}

func (s *stream) store(id int32, sql string) *failure {
	s.forget(id)
	size := len(sql) + storedOverhead
	if s.stored+size > MaxStored {
		return &failure{Message: fmt.Sprintf("the stored texts of this stream exceed %d bytes (limit stored_sql): remove some with close_sql", MaxStored), Code: codeInput}
	}
	if !s.all.add(s.user, size) {
		return s.all.refusal()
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
		s.all.add(s.user, -len(sql)-storedOverhead)
		delete(s.sql, id)
	}
}

// resolve returns the SQL of a text that is used with a number of arguments.
func (s *stream) resolve(t text, arguments int) (string, *failure) {
	sql, known := t.resolve(s.sql)
	if !known {
		return "", &failure{Message: fmt.Sprintf("no text is stored under sql_id %d", *t.SQLID), Code: codeInput}
	}
	if failed := s.expanded.use(sql, arguments); failed != nil {
		return "", failed
	}
	return sql, nil
}
