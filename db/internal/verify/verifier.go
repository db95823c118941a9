package verify

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/store"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Config contains what a Verifier depends on.
type Config struct {
	Cluster   *cluster.Cluster
	Endpoint  *transport.Endpoint
	Databases *engine.Set
	Log       *slog.Logger
	Replica   *replica.Replica
	Self      datadir.Node
	Stores    *store.Stores
	Dir       *datadir.Dir
	Life      *task.Lifetime
	// Now is the wall clock of the node.
	Now func() time.Time
	// Quarantine stops the use of this node's databases until a snapshot has replaced them.
	Quarantine func(datadir.Quarantine)
}

// Verifier compares the content of the members.
type Verifier struct {
	cluster    *cluster.Cluster
	endpoint   *transport.Endpoint
	databases  *engine.Set
	log        *slog.Logger
	replica    *replica.Replica
	self       datadir.Node
	stores     *store.Stores
	dir        *datadir.Dir
	life       *task.Lifetime
	now        func() time.Time
	quarantine func(datadir.Quarantine)

	last atomic.Pointer[Outcome]
}

// New returns a Verifier. It starts no goroutine.
func New(c Config) *Verifier {
	vf := &Verifier{
		cluster: c.Cluster, databases: c.Databases, endpoint: c.Endpoint, log: c.Log, replica: c.Replica, self: c.Self,
		stores: c.Stores, dir: c.Dir, life: c.Life, now: c.Now, quarantine: c.Quarantine,
	}
	vf.load()
	return vf
}

const (
	// stallTimeout is the maximum time without progress of a member, in which it applies no entry, hashes no row and
	// does not answer. The total time of a member that makes progress is not limited.
	stallTimeout = 30 * time.Second
	// hashWait is how long a member waits for its hash before it reports its progress.
	hashWait = time.Second
	// retryDelay is the delay between two requests to a member.
	retryDelay = 50 * time.Millisecond
)

// Values of the column state for a member with a hash.
const (
	stateEqual   = "equal"   // the same as the majority of the hashes
	stateDiffers = "differs" // different, or no hash is the most frequent one
)

// Run lets every member hash its content as of one entry. This node is the leader of term. The result has a row for each
// member: id, name, index, hash, rows, seconds and state. hashed counts the rows that all members together have hashed so far.
func (vf *Verifier) Run(ctx context.Context, term raft.Term, hashed *atomic.Int64) ([][]any, *fault.Error) {
	id := binary.BigEndian.AppendUint64(nil, rand.Uint64()|1) // even IDs are those of scheduled verifications
	entry := &commandpb.Command{Body: &commandpb.Command_Verify{Verify: &commandpb.Verify{Id: id}}}
	result, failed := vf.stores.Propose(ctx, term, entry)
	if failed != nil {
		return nil, failed
	}
	var rows [][]any
	for _, m := range vf.collect(ctx, hex.EncodeToString(id), result.Index, hashed) {
		if m.why != "" {
			rows = append(rows, []any{int64(m.ID), m.Name, int64(result.Index), nil, nil, nil, m.why})
		} else {
			rows = append(rows, []any{int64(m.ID), m.Name, int64(result.Index), m.hash, m.rows, m.seconds, nil})
		}
	}
	judgeHashes(rows)
	return rows, nil
}

// memberHash is the end of a verification on a member.
type memberHash struct {
	cluster.Member
	hashing
}

// collect waits for the hashes of all members.
func (vf *Verifier) collect(ctx context.Context, hexID string, index raft.Index, hashed *atomic.Int64) []memberHash {
	return task.InParallel(vf.cluster.Members(), func(m cluster.Member) memberHash {
		var counted int64
		return memberHash{m, awaitHash(ctx, func(ctx context.Context) (hashing, *fault.Error) {
			h, failed := vf.askHash(ctx, m.ID, hexID, index)
			if h.rows > counted {
				hashed.Add(h.rows - counted)
				counted = h.rows
			}
			return h, failed
		})}
	})
}

// judgeHashes sets the column state of the rows that contain a hash.
func judgeHashes(rows [][]any) {
	counts := make(map[any]int)
	most := 0
	for _, row := range rows {
		if row[3] != nil {
			counts[row[3]]++
			most = max(most, counts[row[3]])
		}
	}
	leading := 0 // number of hashes with the highest count
	for _, count := range counts {
		if count == most {
			leading++
		}
	}
	for _, row := range rows {
		switch {
		case row[3] == nil:
		case counts[row[3]] == most && leading == 1:
			row[6] = stateEqual
		default:
			row[6] = stateDiffers
		}
	}
}

// hashing is the progress of a verification on a member.
type hashing struct {
	// hash is the result in hexadecimal digits, or "" until it exists.
	hash string
	// rows is the number of hashed rows, or -1 before the entry is applied. applied is the applied index.
	rows, applied int64
	// seconds is the time that the hash took. Before the entry is applied, it is the time for which the member has made
	// progress in a long entry.
	seconds float64
	// why is the reason why there will be no hash.
	why string
}

// ahead reports whether the member has made progress since before.
func (h hashing) ahead(before hashing) bool {
	return h.rows > before.rows || h.rows < 0 && (h.applied > before.applied || h.seconds > before.seconds)
}

func (h hashing) String() string {
	if h.rows < 0 {
		return fmt.Sprintf("it has applied index %d", h.applied)
	}
	return fmt.Sprintf("it has hashed %d rows", h.rows)
}

// awaitHash queries a member until it has a hash or reports that it will have none. It ends when the member has made no
// progress for stallTimeout.
func awaitHash(ctx context.Context, ask func(context.Context) (hashing, *fault.Error)) hashing {
	last := hashing{rows: -1, applied: -1}
	for since := time.Now(); ; {
		asking, cancel := context.WithDeadline(ctx, since.Add(stallTimeout))
		h, failed := ask(asking)
		silent := asking.Err() != nil && ctx.Err() == nil
		cancel()
		switch {
		case failed != nil && silent && last.applied < 0:
			return hashing{why: fmt.Sprintf("no answer for %v", stallTimeout)}
		case failed != nil && silent, failed == nil && !h.ended() && !h.ahead(last) && time.Since(since) >= stallTimeout:
			return hashing{why: fmt.Sprintf("%v, and made no progress for %v", last, stallTimeout)}
		case failed != nil:
			return hashing{why: failed.Error()}
		case h.ended():
			return h
		case h.ahead(last):
			last, since = h, time.Now()
		}
		if _, ended := task.Pause(ctx, retryDelay, nil); ended != nil {
			return hashing{why: ended.Error()}
		}
	}
}

func (h hashing) ended() bool { return h.hash != "" || h.why != "" }

// askHash queries the progress of a member.
func (vf *Verifier) askHash(ctx context.Context, id raft.ID, hexID string, index raft.Index) (hashing, *fault.Error) {
	if id == vf.self.Node {
		return vf.hashing(ctx, hexID, index)
	}
	if !vf.endpoint.Connected(id) {
		return hashing{why: "it is not connected"}, nil
	}
	rows, failed := vf.cluster.Ask(ctx, id, "verified", hexID, strconv.FormatUint(uint64(index), 10))
	if failed != nil {
		vf.log.Warn("cannot query the hash of a member", "node", vf.self.Node, "peer", id, "err", failed)
		switch failed.Class {
		case sqlpb.Class_CLASS_NO_QUORUM, sqlpb.Class_CLASS_OUTCOME_UNKNOWN: // the same classes as for requests of clients
			return hashing{}, &fault.Error{Class: failed.Class, Message: "the connection to the node was lost"}
		}
		return hashing{}, failed
	}
	if len(rows) == 1 {
		if h, ok := hashingOf(rows[0]); ok {
			return h, nil
		}
	}
	return hashing{}, fault.Protocol("the node sent an invalid answer")
}

// row returns h in the form that hashingOf reads.
func (h hashing) row() []any { return []any{h.hash, h.rows, h.applied, h.seconds, h.why} }

func hashingOf(row []any) (h hashing, ok bool) {
	if len(row) != 5 {
		return h, false
	}
	var are [5]bool
	h.hash, are[0] = row[0].(string)
	h.rows, are[1] = row[1].(int64)
	h.applied, are[2] = row[2].(int64)
	h.seconds, are[3] = row[3].(float64)
	h.why, are[4] = row[4].(string)
	return h, are == [5]bool{true, true, true, true, true}
}

// Progress returns the progress of this node for the leader: hash, rows, applied, seconds and why there will be no hash.
func (vf *Verifier) Progress(ctx context.Context, hexID string, index raft.Index) ([]any, *fault.Error) {
	h, failed := vf.hashing(ctx, hexID, index)
	return h.row(), failed
}

// hashing returns the progress of this node in the verification that the entry at index started. It waits at most
// hashWait for the hash.
func (vf *Verifier) hashing(ctx context.Context, hexID string, index raft.Index) (hashing, *fault.Error) {
	var id [8]byte
	if b, err := hex.DecodeString(hexID); err != nil || copy(id[:], b) != len(id) {
		return hashing{}, fault.Protocol("%q is not the ID of a verification", hexID)
	}
	ctx, cancel := context.WithTimeout(ctx, hashWait)
	defer cancel()
	h := hashing{rows: -1, applied: int64(vf.databases.Applied())} // read before the result, so that it is not newer
	v, err := vf.databases.Default().Verification(ctx, id)
	switch quarantined := vf.databases.Quarantined(); {
	case err == nil: // this hash may be the reason for a quarantine
		h.hash, h.rows, h.seconds = hex.EncodeToString(v.Hash[:]), v.Rows, v.Took.Seconds()
	case quarantined != nil:
		h.why = quarantined.Error()
	case ctx.Err() != nil && errors.Is(err, context.Cause(ctx)):
		h.rows = v.Rows
	case !errors.Is(err, engine.ErrVerificationUnknown):
		h.why = err.Error()
	case h.applied >= int64(index):
		h.why = fmt.Sprintf("it has applied index %d but has no hash for it, because of a restart, a snapshot or a newer verification: verify again",
			index)
	case vf.replica.ApplyErr() != nil:
		h.why = fmt.Sprintf("it has applied index %d and cannot continue: %v", h.applied, vf.replica.ApplyErr())
	default:
		if work, long := vf.cluster.LongEntry(); long && !work.Stalled {
			h.seconds = time.Since(work.Began).Seconds()
		}
	}
	return h, nil
}
