package oracle

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/shell/cli"
)

// reply is what a client learns about a text.
type reply struct {
	Rows  []string // of the last statement, with | between the values
	Error string
}

// isRefusal reports whether the door has refused the text, or the whole request that begins with it.
func (r reply) isRefusal() bool {
	return strings.Contains(r.Error, "nothing was executed") || r.refusesHalfRebuild() || r.refusesSavepoint()
}

// refusesSavepoint reports whether libSQL has refused a SAVEPOINT outside of a transaction, and all that follows it,
// because the request closes its stream without a RELEASE.
func (r reply) refusesSavepoint() bool { return strings.Contains(r.Error, "before the RELEASE") }

// refusesHalfRebuild reports whether a transaction or a single statement was rolled back because it drops a table and
// leaves the rest of the rebuild to the next one.
func (r reply) refusesHalfRebuild() bool { return strings.Contains(r.Error, "have lost their parents") }

func joinValues(row []any) string {
	return strings.ReplaceAll(strings.TrimSuffix(fmt.Sprintln(row...), "\n"), " ", "|")
}

// replyOf returns the reply for the results of the statements of a text.
func replyOf(a answer) (r reply) {
	if failed := a.failure(); failed != nil {
		r.Error = failed.message
	}
	for _, done := range a {
		for _, row := range done.rows {
			r.Rows = append(r.Rows, joinValues(row))
		}
	}
	return r
}

// sessionClient is a kind of program that sends a script to a node. It stops at a refusal.
type sessionClient struct {
	name string
	run  func(ctx context.Context, db *database, node int, s sessionScript) ([]reply, error)
	// grouping is that of the statements of a text. If it is atomic, some texts may be.
	grouping grouping
	// omitsRows reports that it receives no rows, and forgets that each text is a session for the node.
	omitsRows, forgets bool
}

var sessionClients = []sessionClient{
	{name: "sql.Conn", run: withPool(true), grouping: atomic},
	{name: "pool of one", run: withPool(false), grouping: atomic},
	{name: "shell", run: shellSession, grouping: separate},
	{name: "libsql stream", run: libsqlSession(false), grouping: untilError},
	{name: "libsql request", run: libsqlSession(true), grouping: untilError},
	{name: "libsql requests", run: eachText(libsqlSession(true)), grouping: untilError, forgets: true},
	{name: "rqlite request", run: rqliteSession(viaRequest), grouping: atomic},
	{name: "rqlite execute", run: rqliteSession(viaExecute), grouping: atomic, omitsRows: true},
	{name: "rqlite requests", run: eachText(rqliteSession(viaExecute)), grouping: atomic, forgets: true},
}

type sessionRunner = func(context.Context, *database, int, sessionScript) ([]reply, error)

// eachText returns a client that sends each text in a session of its own.
func eachText(run sessionRunner) sessionRunner {
	return func(ctx context.Context, db *database, node int, s sessionScript) (all []reply, _ error) {
		for _, t := range s {
			replies, err := run(ctx, db, node, sessionScript{t})
			if all = append(all, replies...); err != nil || replies[0].isRefusal() {
				return all, err
			}
		}
		return all, nil
	}
}

// queryer is a pool or a connection of database/sql.
type queryer interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
	QueryContext(context.Context, string, ...any) (*sql.Rows, error)
}

// withPool returns a client with a pool of one connection, which it may hold for the whole script.
func withPool(holds bool) sessionRunner {
	return func(ctx context.Context, db *database, node int, s sessionScript) (all []reply, err error) {
		connector, err := driver.NewConnector(driver.Config{Addresses: []string{db.Address(node)}, Token: db.token})
		if err != nil {
			return nil, err
		}
		pool := sql.OpenDB(connector)
		defer func() { err = errors.Join(err, pool.Close()) }()
		pool.SetMaxOpenConns(1)
		var q queryer = pool
		if holds {
			conn, err := pool.Conn(ctx)
			if err != nil {
				return nil, err
			}
			defer conn.Close()
			q = conn
		}
		for _, t := range s {
			rows, err := sendText(ctx, q, t)
			if all = append(all, reply{Rows: rows}); err != nil {
				all[len(all)-1].Error = err.Error()
			}
		}
		return all, nil
	}
}

func sendText(ctx context.Context, q queryer, t text) (lines []string, _ error) {
	if !t.reads() {
		_, err := q.ExecContext(ctx, t.String())
		return nil, err
	}
	rows, err := q.QueryContext(ctx, t.String())
	if err != nil {
		return nil, err
	}
	all, err := scanAll(rows)
	return replyOf(answer{{rows: all}}).Rows, err
}

// marked writes each line to a buffer after a mark.
type marked struct {
	to   *bytes.Buffer
	mark string
}

func (m marked) Write(p []byte) (int, error) {
	for line := range bytes.Lines(p) {
		m.to.WriteString(m.mark)
		m.to.Write(line)
	}
	return len(p), nil
}

// shellSession runs `rsqld sql`, which prints a line after each text.
func shellSession(_ context.Context, db *database, node int, s sessionScript) ([]reply, error) {
	const end, stderr = "end of text", "stderr: "
	var printed bytes.Buffer
	args := []string{"sql", db.Address(node), "--format", "list", "--keep-going"}
	for _, t := range s {
		args = append(args, "-c", t.String(), "-c", ".print "+end)
	}
	if code := cli.Main(shellEnvironment(&printed, marked{&printed, stderr}, db.token, args)); code > 1 {
		return nil, fmt.Errorf("the shell exits with %d: %s", code, &printed)
	}
	all := []reply{{}}
	for line := range strings.Lines(printed.String()) {
		line, last := strings.TrimSuffix(line, "\n"), &all[len(all)-1]
		if message, is := strings.CutPrefix(line, stderr); is {
			last.Error += message + "\n"
		} else if line != end {
			last.Rows = append(last.Rows, line)
		} else {
			all = append(all, reply{})
		}
	}
	return all[:len(all)-1], nil
}

// libsqlSession returns a client of a stream, with a request for each text or one for all. A text without rows is a sequence.
func libsqlSession(atOnce bool) sessionRunner {
	return func(ctx context.Context, db *database, node int, s sessionScript) (all []reply, _ error) {
		d := &libsqlDoor{post: db.poster(node)}
		var requests []object
		for _, t := range s {
			requests = append(requests, libsqlRequest(t))
		}
		requests = append(requests, object{"type": "close"})
		size := 1
		if atOnce {
			size = len(requests)
		}
		for ; len(requests) > 0; requests = requests[size:] {
			responses, err := d.pipeline(ctx, requests[:size]...)
			if refused, is := errors.AsType[*statusError](err); is {
				return append(all, reply{Error: refused.body}), nil
			} else if err != nil {
				return nil, err
			}
			for _, response := range responses {
				r, err := libsqlReply(response)
				if err != nil {
					return nil, err
				}
				all = append(all, r)
			}
		}
		return all[:len(s)], nil
	}
}

func libsqlRequest(t text) object {
	if !t.reads() && len(t) > 1 {
		return object{"type": "sequence", "sql": t.String()}
	}
	r := request{grouping: untilError}
	for _, s := range t {
		r.statements = append(r.statements, statement{sql: s.sql})
	}
	steps, _, _ := new(libsqlDoor).steps(r)
	return object{"type": "batch", "batch": object{"steps": steps}}
}

func libsqlReply(response hranaResponse) (reply, error) {
	batch := response.Response.Result
	if failed := cmp.Or(response.Error, cmp.Or(batch.StepErrors...)); failed != nil {
		return reply{Error: failed.Message}, nil
	}
	if len(batch.StepResults) == 0 {
		return reply{}, nil
	}
	last, err := batch.StepResults[len(batch.StepResults)-1].decode()
	return replyOf(answer{last}), err
}

// rqliteSession returns a client that sends a script in one request, with an element for each text.
func rqliteSession(path route) sessionRunner {
	return func(ctx context.Context, db *database, node int, s sessionScript) (all []reply, _ error) {
		var texts []string
		for _, t := range s {
			texts = append(texts, t.String())
		}
		var response struct{ Results []rqliteResult }
		err := db.poster(node)(ctx, string(path), texts, &response)
		if refused, is := errors.AsType[*statusError](err); is && slices.Contains(refusalStatuses, refused.status) {
			return []reply{{Error: refused.body}}, nil
		}
		if err != nil {
			return nil, err
		}
		for _, received := range response.Results[:min(len(s), len(response.Results))] { // the last may report an open transaction
			decoded, err := received.decode()
			if err != nil {
				return nil, err
			}
			all = append(all, replyOf(answer{decoded}))
		}
		return all, nil
	}
}
