package driver

import (
	"context"
	"time"

	"github.com/rsqld/rsqld/db/driver/internal/balance"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// lagTimeout is how long a read at LevelSession waits for a node that lags, if there is another one.
const lagTimeout = 100 * time.Millisecond

// localVerbs are the control commands whose answer or state belongs to one node. They are not repeated at another one.
var localVerbs = map[string]bool{"health": true, "leader": true, "changes": true, "upload": true, "restore": true}

// failover is the state of a request that may be repeated at other nodes after ClassStale or ClassNoQuorum. The cluster may be
// healthy although its node lags or is cut off.
type failover struct {
	// left is the number of nodes that the request may still leave.
	left int
	// toVoter is set for a control command that may move to a voter, which executes some that a learner refuses.
	toVoter bool
	// toReady is set for a read that leaves a node which is not ready. Such a node would refuse or relay a write.
	toReady bool
	// limitsLag is set if the last attempt had the limit lagTimeout.
	limitsLag bool
	// begin contains the options of the transaction that the request begins, or nil.
	begin *TxOptions
}

// limitLag limits the wait of an attempt for a node that lags, if it can be repeated elsewhere.
func (r *call) limitLag(frame *sqlpb.ClientFrame) {
	waits := frame.GetExecute().GetMinIndex() != 0 || frame.GetBegin().GetReadOnly()
	// A script that writes cannot be repeated after its first statement.
	r.failover.limitsLag = waits && (r.single || r.reads) && !r.within && r.failover.left > 0 && r.conn.canLeave()
	if r.failover.limitsLag {
		frame.LagMs = milliseconds(lagTimeout)
	}
}

// failOver prepares another attempt after an error that concerns only its node, and reports whether there is one.
func (r *call) failOver(ctx context.Context, refused *Error) bool {
	f := &r.failover
	if refused == nil || refused.Retry != RetrySame || r.streamLost || r.unknown != nil || r.within && f.begin == nil {
		return false
	}
	switch {
	case refused.Class == ClassDenied && f.toVoter:
		*f = failover{} // a further move could end at a learner again
		return r.conn.moveToVoter(ctx)
	case f.left == 0:
		return false
	case refused.Class == ClassDenied && r.transacts: // cluster.learner_role forbids the write
		if !r.conn.moveToVoter(ctx) {
			return false
		}
	case refused.Class != ClassStale && refused.Class != ClassNoQuorum:
		return false
	case causeOf(ctx) != nil: // the next request begins at another node
		if r.conn.avoid(balance.Refuses); !r.within && r.conn.canLeave() {
			r.conn.closeStream()
		}
		return false
	case !r.conn.leave(ctx):
		f.left = 0
		return f.limitsLag && refused.Class == ClassStale && !r.within // now it waits for this node
	}
	f.left--
	if f.begin != nil { // the transaction has executed nothing, and has ended with its stream
		r.conn.tx, r.begin, r.within = txStatus{}, f.begin, false
	}
	return true
}
