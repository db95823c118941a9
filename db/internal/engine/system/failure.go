package system

import (
	"math"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// Fail executes a Failure, and leaves the mark by which its Verdict knows that it was executed.
func (t *Tables) Fail(index raft.Index, c *commandpb.Command) (*model.Result, error) {
	if err := t.storeCounter(failedCounter, int64(index), 0, math.MaxInt64); err != nil {
		return nil, err
	}
	if r, err := t.Recall(index, c); r != nil || err != nil {
		return r, err
	}
	f := c.GetFailure()
	r := &model.Result{Index: index, Err: &sqlite.Error{
		Code: int(f.Extended & 0xff), Extended: int(f.Extended), Message: f.Message, Offset: -1,
	}}
	model.SetFailed(r)
	return r, nil
}

// CheckVerdict executes a Verdict. It reports damage if this copy has executed the entry instead of its replacement.
func (t *Tables) CheckVerdict(v *commandpb.Verdict) error {
	lacks, err := t.LacksFailure(raft.Index(v.Index))
	if lacks {
		return model.Damagef("this copy has executed entry %d, which has failed in the cluster", v.Index)
	}
	return err
}

// LacksFailure reports whether this copy has executed no Failure at an index or after it. Only the newest one has a
// mark, so a wrong success before that is left to the comparison of result chains.
func (t *Tables) LacksFailure(index raft.Index) (bool, error) {
	failed, _, err := t.readCounter(failedCounter)
	return err == nil && raft.Index(failed) < index, err
}
