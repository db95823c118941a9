package repl

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/driver"
)

// Client is a session with a cluster: a [Session], or the fake of a test. The shell uses it from one goroutine at a
// time. The methods are those of [driver.Conn]. A Client without its method Database uses the database default.
type Client interface {
	Execute(ctx context.Context, request driver.Request) (Results, error)
	Control(ctx context.Context, verb string, args ...string) (Results, error)
	Ping(ctx context.Context) error
	Transaction() driver.TxState
	Node() uint64
	NodeName() string
	Address() string
	Product() string
	Leads() bool
	Close() error
}

// Results are the results of a request. [driver.Results] implements it.
type Results interface {
	NextResult() bool
	Columns() []driver.Column
	Next() bool
	Row() []any
	Done() driver.Done
	Err() error
	Close() error
}

// Session is a Client that uses a connection of the driver.
type Session struct{ *driver.Conn }

// Execute implements Client. An atomic request changes nothing if it fails, also if it is a single statement that
// SQLite would end half way because of ON CONFLICT FAIL or RAISE(FAIL).
func (s Session) Execute(ctx context.Context, request driver.Request) (Results, error) {
	if request.Atomic && request.Statements == nil {
		request.Statements = []driver.Statement{{SQL: request.SQL, Args: request.Args}}
		request.SQL, request.Args = "", nil
	}
	return results(s.Conn.Execute(ctx, request))
}

// Control implements Client.
func (s Session) Control(ctx context.Context, verb string, args ...string) (Results, error) {
	return results(s.Conn.Control(ctx, verb, args...))
}

// results returns a nil interface after an error, not an interface that contains a nil pointer.
func results(r *driver.Results, err error) (Results, error) {
	if err != nil {
		return nil, err
	}
	return r, nil
}

// Execute executes a request and calls visit for each row of its results. visit may be nil.
func Execute(ctx context.Context, c Client, request driver.Request, visit func(row []any)) error {
	results, err := c.Execute(ctx, request)
	if err != nil {
		return err
	}
	return eachRow(results, visit)
}

// Control executes an administrative command and calls visit for each row of its answer.
func Control(ctx context.Context, c Client, verb string, args []string, visit func(row []any)) error {
	results, err := c.Control(ctx, verb, args...)
	if err != nil {
		return err
	}
	return eachRow(results, visit)
}

// eachRow reads all results and closes them.
func eachRow(results Results, visit func(row []any)) error {
	for results.NextResult() {
		for results.Next() {
			if visit != nil {
				visit(results.Row())
			}
		}
	}
	return errors.Join(results.Err(), results.Close())
}

// Levels are the consistency levels of reads, the weakest first.
var Levels = []string{
	string(driver.LevelLocal), string(driver.LevelSession), string(driver.LevelLinearizable), string(driver.LevelStrong),
}

// nodeOf returns the name of the session's node and its role: "n3 (follower)".
func (s *Shell) nodeOf(c Client) string {
	if c.Leads() {
		return nodeName(c) + " (leader)"
	}
	if slices.ContainsFunc(s.members(), func(m driver.Member) bool { return m.ID == c.Node() && m.Learner }) {
		return nodeName(c) + " (learner)"
	}
	return nodeName(c) + " (follower)"
}

// nodeName returns the name of the session's node, or its id if it has no name.
func nodeName(c Client) string {
	if c.NodeName() == "" {
		return fmt.Sprintf("node %d", c.Node())
	}
	return visibleText(c.NodeName(), "")
}
