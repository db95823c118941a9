package driver

import (
	"context"
	"time"

	"github.com/rsqld/rsqld/db/driver/internal/balance"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// lagPatience is how long a read at LevelSession waits for a node that lags, if there is another one.
const lagPatience = 100 * time.Millisecond

// localVerbs are the control commands whose answer or state belongs to one node. They are not repeated at another one.
var localVerbs = map[string]bool{"health": true, "leader": true, "changes": true, "upload": true, "restore": true}

// detour is the state of a request that may be repeated at other nodes after ClassStale or ClassNoQuorum. The cluster may be
// healthy although its node lags or is cut off.
type detour struct {
	// left is the number of nodes that the request may still leave.
	left int
	// hurried is set if the last attempt had the limit lagPatience.
	hurried bool
	// begin contains the options of the transaction that the request begins, or nil.
	begin *TxOptions
}

// hurry limits the wait of an attempt for a node that lags, if it can be repeated elsewhere.
func (r *call) hurry(frame *sqlpb.ClientFrame) {
	waits := frame.GetExecute().GetMinIndex() != 0 || frame.GetBegin().GetReadOnly()
	// A script that writes cannot be repeated after its first statement.
	if r.detour.hurried = waits && (r.single || r.reads) && !r.within && r.detour.left > 0 && r.conn.canLeave(); r.detour.hurried {
		frame.LagMs = milliseconds(lagPatience)
	}
}

// takeDetour prepares another attempt after an error that concerns only its node, and reports whether there is one.
func (r *call) takeDetour(ctx context.Context, refused *Error) bool {
	d := &r.detour
	if d.left == 0 || refused == nil || refused.Retry != RetrySame || r.streamLost || r.unknown != nil || r.within && d.begin == nil {
		return false
	}
	switch {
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
		d.left = 0
		return d.hurried && refused.Class == ClassStale && !r.within // now it waits for this node
	}
	if d.left--; d.begin != nil { // the transaction has executed nothing, and has ended with its stream
		r.conn.tx, r.begin, r.within = txStatus{}, d.begin, false
	}
	return true
}
