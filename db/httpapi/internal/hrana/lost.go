package hrana

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqltext"
)

// A transaction is lost if its stream expires or its node stops. Many clients have one stream for the life of their
// process, and cannot continue after a status other than 200. So any node continues the stream with its pragmas, and
// fails its statements until the client ends the transaction. The stream token carries this state.

// inTransaction reports whether a transaction is open for the client. Clients omit their next BEGIN if a response says
// so, and therefore every report of the state must come from here.
func (s *stream) inTransaction() bool {
	return s.conn.Transaction() != driver.TxNone || s.tx.seemsOpen()
}

// savepointHash stands for the name of a savepoint in a stream token, which has savepointBits for it.
type savepointHash uint32

func hashSavepoint(name string) savepointHash {
	return savepointHash(1 + crc32.ChecksumIEEE([]byte(sqltext.FoldName(name)))%(1<<savepointBits-1))
}

// lastRelease returns the savepoint whose release would end the transaction, or zero.
func (s *stream) lastRelease() savepointHash {
	if s.tx.isLost() {
		return s.tx.release
	}
	nesting := s.conn.TxInfo().Nesting
	if name, is := nesting.Outermost(); is && nesting.Commits("RELEASE "+sqltext.QuoteName(name)) {
		return hashSavepoint(name)
	}
	return 0 // BEGIN has begun it, or an inner savepoint has the same name
}

// answerEnded answers a step that belongs to a transaction which has ended, or could not begin. Other steps are left to
// the caller.
func (r *run) answerEnded(ctx context.Context, i int) (answered bool, err error) {
	s, sql := r.stream, r.steps[i].sql
	switch {
	case s.tx.unbegun != nil:
		return true, r.fail(i, s.tx.unbegun)
	case r.undone && sqltext.ParseControl(sql) == sqltext.Rollback:
		r.undone, s.tx.phase = false, agreed
		return true, r.empty(i, i+1)
	case r.undone:
		return true, r.fail(i, abortFailure)
	case s.tx.phase == agreed, s.lone != nil && s.lone.done: // a repeated COMMIT has the result of the first
		return false, nil
	}
	k := s.kindOf(ctx, sql)
	p, rest, isSavepoint := sqltext.ParseSavepoint(sql)
	if isSavepoint && p.Verb == sqltext.SetSavepoint && s.tx.loseSavepoint(hashSavepoint(p.Name)) {
		return true, r.fail(i, abortFailure)
	}
	if isSavepoint && rest == "" && s.tx.isLost() && hashSavepoint(p.Name) == s.tx.release {
		switch p.Verb {
		case sqltext.RollbackTo: // an error would keep the program from the RELEASE, which reports the loss
			return true, r.empty(i, i+1)
		case sqltext.SetSavepoint: // the next RELEASE may mean this one
			s.tx.release = 0
		case sqltext.ReleaseSavepoint:
			k = kindCommit
		}
	}
	switch v := s.tx.step(k); {
	case v == pass:
		return false, nil
	case v == grant, v == confirm && !s.hadProvisionalResults(ctx):
		return true, r.empty(i, i+1)
	}
	return true, r.fail(i, s.lossFailure())
}

func (s *stream) kindOf(ctx context.Context, sql string) kind {
	switch control, first := sqltext.ParseControl(sql), sqltext.First(sql); {
	case control == sqltext.Commit:
		return kindCommit
	case control == sqltext.Rollback:
		return kindRollback
	case first.Is("begin"):
		return kindBegin
	case sqltext.IsSelect(sql):
		return kindRead
	case first.Is("with", "pragma") && !s.tx.isLost():
		if d, err := s.conn.Describe(ctx, sql); err == nil && d.ReadOnly { // in doubt, it must not pass as a read
			return kindRead
		}
	}
	return kindWrite
}

// hadProvisionalResults reports whether only the end of the lost transaction could have confirmed its results.
func (s *stream) hadProvisionalResults(ctx context.Context) bool {
	switch {
	case s.level == driver.LevelStrong:
		return false
	case s.level != driver.LevelLinearizable:
		return true
	}
	status, err := control.New(s.conn.Control).Status(ctx)
	const key = "setting." + model.SettingTransactions
	return err != nil || cmp.Or(status[key+"."+status["database"]], status[key]) == model.AlwaysConcurrent
}

// abortFailure has no code for which programs retry, because the retry of the statement would commit alone.
var abortFailure = &failure{Code: "SQLITE_ABORT", Extended: "SQLITE_ABORT_ROLLBACK",
	Message: "an earlier step has ended the transaction with an error; must roll back"}

// lossFailure returns the error of a statement that the txState has denied.
func (s *stream) lossFailure() *failure {
	const cause = "the transaction was lost, because its stream was idle for too long, or its node has stopped or " +
		"cannot be reached, or its COMMIT has failed; "
	switch {
	case s.tx.phase == aborted, s.tx.phase == refusing:
		return abortFailure
	case s.interactive && s.tx.isLost(): // the console adds the cause
		return &failure{Code: codeLostTransaction,
			Message: "This statement was not executed. Run ROLLBACK to continue."}
	case s.interactive:
		return &failure{Code: codeLostTransaction, Message: "There is no transaction to commit any more."}
	case s.tx.isLost():
		return &failure{Code: codeBusy, Message: cause + "must roll back, and retry it unless you have sent its COMMIT"}
	}
	return &failure{Code: codeBusy, Message: cause + "retry it, unless you have sent its COMMIT before"}
}

// isLoss reports whether a COMMIT has failed because the cluster has lost its transaction, or has ended it in favor of
// others.
func isLoss(err error) bool {
	if failed, is := errors.AsType[*driver.Error](err); is && failed.Rollback != "" {
		return failed.Rollback == driver.RollbackPreempted
	}
	f := failureOf(err)
	return f.Code == "NO_QUORUM" || f.Code == "SHUTTING_DOWN" || (f.Code == codeBusy && f.Extended == "")
}
