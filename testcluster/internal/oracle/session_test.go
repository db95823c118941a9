package oracle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// sessionSeeds returns the number of seeds of this run.
func sessionSeeds() uint64 {
	if testing.Short() {
		return 2
	}
	return max(1, *seeds/2)
}

// TestSessionSameAsSQLite proves that each client, at the leader and at a follower, gets the answers and the tables of one connection
// of plain SQLite, or a refusal before anything changes.
func TestSessionSameAsSQLite(t *testing.T) {
	t.Parallel()
	compareSessions(t, sessionClients)
}

func compareSessions(t *testing.T, clients []sessionClient) {
	c := start(t)
	leader, err := c.Leader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, client := range clients {
		completed := 0
		for i := range sessionSeeds() {
			seed, node := *firstSeed+i, []int{leader, leader%nodes + 1}[i%2]
			scripts := []sessionScript{generateSession(seed), generateMigration(seed)}
			if client.forgets {
				scripts = scripts[1:]
			}
			for _, s := range scripts {
				run := sessionRun{client: client, script: s}
				if err := run.compare(t.Context(), c.databases[seed%databases], node); err != nil {
					run, err = run.reduce(t.Context(), c.databases[seed%databases], node, err)
					t.Errorf("%s, seed %d, at the leader: %v\n%v%v", client.name, seed, node == leader, run, err)
				} else if len(run.replies) == len(s) {
					completed++
				}
			}
			if t.Failed() && !*keepGoing {
				return
			}
		}
		if !client.forgets && completed == 0 {
			t.Errorf("%s has refused all scripts", client.name)
		}
	}
}

// sessionRun is a script with what a client has observed.
type sessionRun struct {
	client  sessionClient
	script  sessionScript
	replies []reply
	content answer // the tables after the session
}

// errUnexplained means that no behaviour of SQLite explains a run.
var errUnexplained = errors.New("differs from SQLite")

// sessionContent reads all tables of a script, and the definitions.
var sessionContent = newRequest(separate, "select name, sql "+scriptObjects, "select rowid, * from parent", "select rowid, * from child",
	"select rowid, * from owner", "select rowid, * from pet", "select rowid, * from journal")

// defaultPragmas makes a node forget the pragmas that earlier scripts have lost.
var defaultPragmas = sessionScript{{{sql: "pragma foreign_keys=on"}, {sql: "pragma legacy_alter_table=off"}}}

func (r *sessionRun) compare(ctx context.Context, db *database, node int) (err error) {
	if _, err := db.reset(ctx, node, sessionTables); err != nil {
		return err
	}
	for _, run := range []sessionRunner{libsqlSession(true), rqliteSession(viaExecute)} {
		if _, err := run(ctx, db, node, defaultPragmas); err != nil {
			return err
		}
	}
	if r.replies, err = r.client.run(ctx, db, node, r.script); err != nil {
		return err
	}
	for _, query := range sessionContent.statements { // a refused migration may lack a table
		a, err := db.read(ctx, node, single(query.sql))
		if err != nil {
			return err
		}
		r.content = append(r.content, a...)
	}
	return r.explain(nil, 0)
}

// reduce removes the statements that a difference does not need. It leaves migrations whole, which need all of theirs.
func (r sessionRun) reduce(ctx context.Context, db *database, node int, cause error) (sessionRun, error) {
	for i := len(r.script) - 1; i >= 0 && !r.client.forgets; i-- {
		for j := range slices.Backward(r.script[i]) {
			shorter := sessionRun{client: r.client, script: slices.Clone(r.script)}
			if shorter.script[i] = slices.Delete(slices.Clone(r.script[i]), j, j+1); len(shorter.script[i]) == 0 {
				shorter.script = slices.Delete(shorter.script, i, i+1)
			}
			if err := shorter.compare(ctx, db, node); errors.Is(err, errUnexplained) {
				r, cause = shorter, err
			}
		}
	}
	return r, cause
}

func (r sessionRun) String() string {
	var b strings.Builder
	for i, t := range r.script {
		for _, s := range t {
			b.WriteString(s.plain + "; ")
		}
		if i < len(r.replies) {
			fmt.Fprintf(&b, "→ %q ", r.replies[i])
		}
		fmt.Fprintf(&b, "\n\tas %q\n", t)
	}
	return b.String()
}

// history is what has happened to a model.
type history []func(*model)

func (h history) then(f func(*model)) history { return append(slices.Clip(h), f) }

func (h history) thenText(t text) history { return h.then(func(m *model) { m.runText(t, separate) }) }

// explain returns errUnexplained unless the model, after a history, gives the replies from that of a text on, and the tables.
// After an error in a text that may be atomic, it tries each outcome that the manual permits.
func (r *sessionRun) explain(before history, first int) (err error) {
	m, err := openModel("pragma foreign_keys=on;" + sessionTables)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.close()) }()
	m.setCounters(0, 0, 0)
	for _, step := range before {
		step(m)
	}
	for i := first; i < len(r.script); i++ {
		if i == len(r.replies) {
			return fmt.Errorf("text %d %w: it has no reply", i+1, errUnexplained)
		}
		t, got := r.script[i], r.replies[i]
		if got.refusesHalfRebuild() {
			drop := t.loneDrop()
			if drop < 0 {
				return fmt.Errorf("text %d %w: it drops no table outside of a transaction", i+1, errUnexplained)
			}
			if r.client.grouping != atomic {
				m.runText(t[:drop], separate)
			}
		}
		for rest := t; got.refusesSavepoint(); rest = rest[1:] {
			if len(rest) == 0 {
				return fmt.Errorf("text %d %w: no savepoint of it begins a transaction", i+1, errUnexplained)
			}
			if strings.HasPrefix(rest[0].plain, "savepoint") && !m.inTransaction() {
				break
			}
			m.runText(rest[:1], separate)
		}
		if got.isRefusal() {
			break
		}
		want, executed := m.runText(t, r.client.grouping)
		if (got.Error == "") != (want.Error == "") || !r.client.omitsRows && !slices.Equal(got.Rows, want.Rows) {
			return fmt.Errorf("text %d %w, which replies %q", i+1, errUnexplained, want)
		}
		if want.Error != "" && len(t) > 1 && r.client.grouping == atomic {
			return r.explainFailure(m, before, t[:executed], i+1)
		}
		before = before.thenText(t[:executed])
	}
	if m.inTransaction() {
		m.must("rollback")
	}
	want := m.run(sessionContent)
	if at := mismatch(r.content, want); at >= 0 {
		return fmt.Errorf("%v %w:\n got %v\nwant %v", sessionContent.statements[at], errUnexplained, r.content[at], want[at])
	}
	return nil
}

// loneDrop returns the position of the first DROP TABLE of a migration that is not between BEGIN and COMMIT, or -1.
func (t text) loneDrop() int {
	isOpen := false
	for i, s := range t {
		switch {
		case s.plain == "begin", s.plain == "commit":
			isOpen = s.plain == "begin"
		case !isOpen && strings.HasPrefix(s.plain, "drop"):
			return i
		}
	}
	return -1
}

// explainFailure continues after a text whose last statement has failed in a model. An atomic part at its end may be undone,
// see atomicRequest, pragmaInText and countersAfterFailure.
func (r *sessionRun) explainFailure(m *model, before history, t text, next int) error {
	id, changes, total := m.number("select last_insert_rowid()"), m.number("select changes()"), m.number("select total_changes()")-m.surplus
	var others []history
	for kept := range len(t) - 1 {
		pragmas := slices.DeleteFunc(slices.Clone(t[kept:]), func(s spelled) bool { return !s.setsPragma() })
		undone := before.thenText(slices.Concat(t[:kept], pragmas, t[len(t)-1:]))
		others = append(others, undone, undone.then(func(m *model) { m.setCounters(id, changes, total) }))
	}
	first := r.explain(before.thenText(t), next)
	if !errors.Is(first, errUnexplained) {
		return first
	}
	for _, h := range others {
		if err := r.explain(h, next); !errors.Is(err, errUnexplained) {
			return err
		}
	}
	return first
}

// runText executes a text, and returns the number of its statements that have run.
func (m *model) runText(t text, g grouping) (_ reply, executed int) {
	var a answer
	for _, s := range t {
		if s.plain == beginConcurrent {
			s.sql = s.plain
		}
		if a = append(a, m.execute(statement{sql: s.sql})); a.failure() != nil && g != separate {
			break
		}
	}
	return replyOf(a), len(a)
}
