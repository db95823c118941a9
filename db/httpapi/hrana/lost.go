package hrana

import (
	"cmp"
	"context"
	"hash/crc32"
	"strings"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/sqltext"
)

// A transaction is lost if its stream expires or its node stops. Many clients have one stream for the life of their
// process, and cannot continue after a status other than 200. So any node continues the stream with its pragmas, and
// fails its statements until the client ends the transaction. The stream token carries this state.

// loss is the state of a lost transaction.
type loss byte

const (
	noLoss loss = iota
	// lossUnreported means that the client still takes the transaction for open.
	lossUnreported
	// lossReported means that a statement has failed. A BEGIN is then the client's next attempt.
	lossReported
	// lossEnded means that COMMIT has failed. Some clients send ROLLBACK next, and others continue without it.
	lossEnded
)

// pending reports whether the client has yet to end the transaction.
func (l loss) pending() bool { return l == lossUnreported || l == lossReported }

// inTransaction reports whether a transaction is open for the client. Clients omit their next BEGIN if a response says
// so, and therefore every report of the state must come from here.
func (s *stream) inTransaction() bool {
	return s.conn.Transaction() != driver.TxNone || s.undone || s.loss.pending()
}

// savepointHash stands for the name of a savepoint in a stream token, which has savepointBits for it.
type savepointHash uint32

func hashSavepoint(name string) savepointHash {
	return savepointHash(1 + crc32.ChecksumIEEE([]byte(sqltext.FoldName(name)))%(1<<savepointBits-1))
}

// lastRelease returns the savepoint whose release would end the transaction. It is zero after BEGIN, and while an inner
// savepoint has the same name.
func (s *stream) lastRelease() savepointHash {
	switch {
	case s.loss.pending():
		return s.lostSavepoint
	case !s.begun && s.nesting.Commits("RELEASE "+sqltext.QuoteName(s.savepoint)):
		return hashSavepoint(s.savepoint)
	}
	return 0
}

// awaitsRelease reports whether RELEASE can end a lost transaction. A state token has no room for its savepoint.
func (s *stream) awaitsRelease() bool { return s.loss.pending() && s.lostSavepoint != 0 }

// answerLost answers a step that belongs to a lost transaction, or follows one that could not begin. Other steps are
// left to the caller.
func (r *run) answerLost(ctx context.Context, i int) (answered bool, err error) {
	s, sql := r.stream, r.steps[i].sql
	if s.unbegun != nil {
		return true, r.fail(i, s.unbegun)
	}
	if s.loss == noLoss || s.lone != nil && s.lone.done { // a repeated COMMIT has the result of the first
		return false, nil
	}
	control := sqltext.NoControl
	var outermost sqltext.SavepointVerb
	if checkSingle(sql) == nil {
		control = sqltext.ParseControl(sql)
		if p, _, is := sqltext.ParseSavepoint(sql); is && s.awaitsRelease() && hashSavepoint(p.Name) == s.lostSavepoint {
			outermost = p.Verb
		}
	}
	switch {
	case outermost == sqltext.RollbackTo: // an error would keep the program from the RELEASE, which reports the loss
		return true, r.empty(i, i+1)
	case outermost == sqltext.SetSavepoint: // the next RELEASE may mean this one
		s.loss, s.lostSavepoint = lossReported, 0
	case control == sqltext.Rollback && s.loss == lossUnreported && s.hadProvisionalResults(ctx):
		s.loss = noLoss // its success would confirm what the transaction has read
	case control == sqltext.Rollback:
		s.loss = noLoss
		return true, r.empty(i, i+1)
	case control == sqltext.Commit, outermost == sqltext.ReleaseSavepoint:
		s.loss = lossEnded
	case s.loss == lossEnded && sqltext.IsSelect(sql): // some clients add one to each request
		return false, nil
	case s.loss == lossEnded, s.loss == lossReported && sqltext.First(sql).Is("begin"):
		s.loss = noLoss
		return false, nil
	default:
		s.loss = lossReported
	}
	return true, r.fail(i, s.lossFailure())
}

// hadProvisionalResults reports whether only the end of the lost transaction could have confirmed its results.
func (s *stream) hadProvisionalResults(ctx context.Context) bool {
	switch {
	case s.knowsLoss, s.level == driver.LevelStrong:
		return false
	case s.level != driver.LevelLinearizable:
		return true
	}
	status, err := control.New(s.conn.Control).Status(ctx)
	const key = "setting." + model.SettingTransactions
	return err != nil || cmp.Or(status[key+"."+status["database"]], status[key]) == model.AlwaysConcurrent
}

// lossFailure returns the error of a statement in a lost transaction. Its code is one for which programs retry.
func (s *stream) lossFailure() *failure {
	const cause = "the transaction was lost, because its stream was idle for too long, or its node has stopped or " +
		"cannot be reached, or its COMMIT has failed; "
	switch {
	case s.interactive && s.loss.pending(): // the console adds the cause
		return &failure{Code: codeLostTransaction,
			Message: "This statement was not executed. Run ROLLBACK to continue."}
	case s.interactive:
		return &failure{Code: codeLostTransaction, Message: "There is no transaction to commit any more."}
	case s.loss.pending():
		return &failure{Code: codeBusy, Message: cause + "must roll back, and retry it unless you have sent its COMMIT"}
	}
	return &failure{Code: codeBusy, Message: cause + "retry it, unless you have sent its COMMIT before"}
}

// isLoss reports whether a COMMIT has failed because the cluster has lost its transaction, or has ended it in favor of
// others. Only the message tells the latter from a conflict.
func (f *failure) isLoss() bool {
	_, cause, wasEnded := strings.Cut(f.Message, model.ErrTransactionOver.Error()+": ")
	hasYielded := wasEnded && !strings.Contains(cause, txn.ErrConflict.Error())
	return f.Code == "NO_QUORUM" || f.Code == "SHUTTING_DOWN" || f.Code == codeBusy && (f.Extended == "" || hasYielded)
}
