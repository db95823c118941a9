package db

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/store"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// maxShownSQL is the maximum displayed length of a running statement in bytes.
const maxShownSQL = 200

// minSessionPrefix is the minimum number of digits that identify a session.
const minSessionPrefix = 4

// sessionColumns are the columns of the verb sessions. The verb sessions_here adds the column relayed.
var sessionColumns = []string{"id", "client", "address", "node", "level", "state", "age", "statement", "gate"}

// sessions is the set of open sessions of a node.
type sessions struct {
	mu  sync.Mutex
	set map[*session]struct{}
	// byID contains the newest session of each ID.
	byID map[[16]byte]*session
}

// add adds an open session.
func (o *sessions) add(s *session) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.set == nil {
		o.set, o.byID = make(map[*session]struct{}), make(map[[16]byte]*session)
	}
	// The client no longer uses the older stream of its session, even if the connection still exists.
	if before := o.byID[s.id]; before != nil {
		before.stop(errSuperseded)
		before.stream.Cancel(supersededCode)
	}
	o.set[s], o.byID[s.id] = struct{}{}, s
}

func (o *sessions) remove(s *session) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.set, s)
	if o.byID[s.id] == s {
		delete(o.byID, s.id)
	}
}

// all returns the open sessions in no order.
func (o *sessions) all() []*session {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Keys(o.set))
}

// listSessions implements the verb that lists the sessions of the cluster. A relayed session is listed once, with the
// node to which its client is connected.
func (s *session) listSessions(ctx context.Context, _ raft.Term, _ []string) (*table, *fault.Error) {
	var all [][]any
	for id, rows := range s.queryAll(ctx, s.sessionsHere, "sessions_here") {
		for _, row := range rows {
			if len(row) == len(sessionColumns)+1 {
				all = append(all, append(row[:3:3], append([]any{int64(id)}, row[4:]...)...))
			}
		}
	}
	holder := ""
	for _, row := range all {
		if gate, _ := row[8].(string); gate != "" {
			holder, _ = row[0].(string)
		}
	}
	t := &table{columns: sessionColumns}
	for _, row := range all {
		if relayed, _ := row[9].(int64); relayed != 0 {
			continue // the client's node lists it
		}
		if id, _ := row[0].(string); id == holder {
			row[8] = "holds"
		}
		t.rows = append(t.rows, row[:9])
	}
	slices.SortFunc(t.rows, func(a, b []any) int {
		return cmp.Or(cmp.Compare(a[3].(int64), b[3].(int64)), strings.Compare(a[0].(string), b[0].(string)))
	})
	return t, nil
}

// queryAll executes a verb on all members and returns the rows of those that answer in time. local executes it on this
// node.
func (s *session) queryAll(ctx context.Context, local func(context.Context, raft.Term, []string) (*table, *fault.Error), verb string, args ...string) map[raft.ID][][]any {
	ctx, cancel := context.WithTimeout(ctx, s.node.cluster.AnswerTimeout(cluster.QueryTimeout))
	defer cancel()
	members := s.node.cluster.Members()
	results := task.InParallel(members, func(m cluster.Member) (rows [][]any) {
		if m.ID != s.node.self.Node {
			rows, _ = s.node.cluster.Ask(ctx, m.ID, verb, args...) // there are no rows after an error
		} else if t, failed := local(ctx, 0, args); failed == nil {
			rows = t.rows
		}
		return rows
	})
	answers := make(map[raft.ID][][]any)
	for i, m := range members {
		answers[m.ID] = results[i]
	}
	return answers
}

// sessionsHere implements the verb that lists the sessions of this node.
func (s *session) sessionsHere(context.Context, raft.Term, []string) (*table, *fault.Error) {
	t := &table{columns: append(slices.Clone(sessionColumns), "relayed")}
	for _, o := range s.node.sessions.all() {
		state, statement := o.activity()
		gate, relayed := "", int64(0)
		if s.node.store.TransactionOf(o) != nil {
			gate = "holds"
		}
		if o.relayed {
			relayed = 1
		}
		t.rows = append(t.rows, []any{shownID(o.id), o.account.Name, o.remote, int64(s.node.self.Node), levelName(o.level), state,
			time.Since(o.started).Round(time.Millisecond).String(), statement, gate, relayed})
	}
	return t, nil
}

func levelName(level sqlpb.Level) string {
	return strings.ToLower(strings.TrimPrefix(level.String(), "LEVEL_"))
}

// activity returns the state of the session and its running statement, for the list of sessions.
func (s *session) activity() (state, statement string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.running() && s.transacting:
		state = "running in a transaction"
	case s.running():
		state = "running"
	case s.transacting:
		return "idle in a transaction", ""
	default:
		return "idle", ""
	}
	if statement = s.statement; len(statement) > maxShownSQL {
		statement = strings.ToValidUTF8(statement[:maxShownSQL], "")
	}
	return state, statement
}

// setStatement stores the first statement of the current request, for the list of sessions.
func (s *session) setStatement(statement string) {
	if len(statement) > transport.SmallFrame { // an idle session must not keep memory that is not counted
		statement = strings.Clone(statement[:transport.SmallFrame])
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.statement = statement
}

// setTransacting stores whether a transaction is open.
func (s *session) setTransacting(open bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.transacting = open
	s.checkLeft()
}

// cancelSession implements the verb that cancels the running request or the open transaction of a session on any node.
func (s *session) cancelSession(ctx context.Context, _ raft.Term, args []string) (*table, *fault.Error) {
	if prefix := strings.ToLower(args[0]); len(prefix) < minSessionPrefix || strings.Trim(prefix, "0123456789abcdef") != "" {
		return nil, fault.Protocol("%.64q is not a session: give at least %d digits of its ID, as shown by .sessions", args[0], minSessionPrefix)
	}
	found := make(map[string]bool)
	for _, rows := range s.queryAll(ctx, s.sessionsHere, "sessions_here") {
		for _, row := range rows {
			if id, _ := row[0].(string); strings.HasPrefix(id, strings.ToLower(args[0])) {
				found[id] = true
			}
		}
	}
	switch len(found) {
	case 0:
		return nil, fault.Protocol("there is no session %.64q: .sessions lists them", args[0])
	case 1:
	default:
		return nil, fault.Protocol("%d sessions begin with %.64q: give more digits", len(found), args[0])
	}
	t := &table{columns: []string{"cancelled"}}
	for id := range found {
		s.queryAll(ctx, s.cancelHere, "cancel_here", id)
		t.rows = [][]any{{id}}
	}
	return t, nil
}

// cancelHere implements the verb that cancels the request or the transaction of a session on this node.
func (s *session) cancelHere(_ context.Context, _ raft.Term, args []string) (*table, *fault.Error) {
	t := &table{columns: []string{"cancelled"}}
	for _, o := range s.node.sessions.all() {
		if shownID(o.id) != args[0] || o == s {
			continue
		}
		if holder := s.node.store.TransactionOf(o); holder != nil {
			holder.Kill(store.ErrCancelled)
		}
		o.mu.Lock()
		for _, r := range o.accepted {
			r.cancel()
		}
		o.mu.Unlock()
		t.rows = append(t.rows, []any{args[0]})
	}
	return t, nil
}
