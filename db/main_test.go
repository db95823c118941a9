package db_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience limits each wait of a test. It is much longer than any of them takes.
const patience = 20 * time.Second

// steadyElections is the election timeout of several voters in real time. A busy machine does not reach it.
const steadyElections = 2 * time.Second

// eventually repeats try until it succeeds.
func eventually(t testing.TB, what string, try func() error) {
	t.Helper()
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	over := time.After(patience)
	for {
		err := try()
		if err == nil {
			return
		}
		select {
		case <-ticker.C:
		case <-over:
			t.Fatalf("%s: %v", what, err)
		}
	}
}

// lines collects the log of a node.
type lines struct {
	mu  sync.Mutex
	log bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.log.Write(p)
}

func (l *lines) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return bytes.Count(l.log.Bytes(), []byte(text))
}

// logger returns a logger that writes to l.
func (l *lines) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

// node is a node that a test talks to: a [db.Node] on real sockets, or a member of a cluster.
type node interface {
	ID() raft.ID
	Address() string
	Status() db.Status
}

// awaitRaft waits until the published status of a node satisfies a condition.
func awaitRaft(t testing.TB, n node, what string, holds func(raft.Status) bool) {
	t.Helper()
	eventually(t, what, func() error {
		if s := n.Status().Raft; !holds(s) {
			return fmt.Errorf("the status of node %d is %+v", n.ID(), s)
		}
		return nil
	})
}

// openNode founds a cluster of one node in dir. It returns when the node has applied its first entries.
func openNode(t testing.TB, dir string) *db.Node {
	t.Helper()
	n := openWith(t, db.Config{Data: dir})
	awaitFounded(t, n)
	return n
}

// awaitFounded waits until the only voter of a cluster leads and has applied its log.
func awaitFounded(t testing.TB, n node) {
	t.Helper()
	awaitRaft(t, n, "waiting for the founding entries", func(s raft.Status) bool {
		return s.Leader == n.ID() && s.Applied >= s.Last.Index
	})
}

// freeAddress returns a loopback address that a node can use again after a restart.
func freeAddress(t testing.TB) string {
	t.Helper()
	address, err := testcluster.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	return address.String()
}

// openWith opens a node and closes it at the end of the test. By default it listens on a free address.
func openWith(t testing.TB, config db.Config) *db.Node {
	t.Helper()
	n, err := tryOpen(t, config)
	if err != nil {
		t.Fatal(err)
	}
	if len(config.Join) > 0 { // a client would wait only briefly for the node to catch up
		eventually(t, "the node to be ready", func() error { return n.Ready(t.Context(), patience) })
	}
	return n
}

// tryOpen is openWith for a node that may fail to open.
func tryOpen(t testing.TB, config db.Config) (*db.Node, error) {
	t.Helper()
	if config.Listen == "" {
		config.Listen = freeAddress(t)
	}
	if config.Logger == nil {
		config.Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	n, err := db.Open(ctx, config)
	if err == nil {
		t.Cleanup(func() { closeNode(t, n) })
	}
	return n, err
}

func closeNode(t testing.TB, n *db.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := n.Close(ctx); err != nil {
		t.Errorf("closing node %d: %v", n.ID(), err)
	}
}

// credential creates a credential for a role with the authority of the founder's directory dir.
func credential(t testing.TB, dir string, role identity.Role) *identity.Credential {
	t.Helper()
	id, err := identity.Load(filepath.Join(dir, "tls"))
	if err != nil {
		t.Fatal(err)
	}
	authority, err := id.LoadAuthority(filepath.Join(dir, "tls"))
	if err != nil {
		t.Fatal(err)
	}
	made, err := authority.NewCredential("tester", role)
	if err != nil {
		t.Fatal(err)
	}
	return made
}

// open opens a session of the first administrator.
func open(t testing.TB, n node, dir string) *driver.Conn {
	t.Helper()
	return openAs(t, n, driver.Config{Credential: filepath.Join(dir, "admin.pem")})
}

// openRole opens a session with a new credential for a role.
func openRole(t testing.TB, n node, dir string, role identity.Role) *driver.Conn {
	t.Helper()
	return openAs(t, n, driver.Config{Cred: credential(t, dir, role)})
}

// newConnector returns a Connector that the test closes at its end. By default it connects to n.
func newConnector(t testing.TB, n node, config driver.Config) *driver.Connector {
	t.Helper()
	if config.Addresses == nil {
		config.Addresses = []string{n.Address()}
	}
	if m, simulated := n.(*member); simulated {
		return m.cluster.Connector(config)
	}
	connector, err := driver.NewConnector(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { connector.Close() })
	return connector
}

// connect opens a session that the node may refuse.
func connect(t testing.TB, n node, config driver.Config) (*driver.Conn, error) {
	t.Helper()
	return newConnector(t, n, config).Open(t.Context())
}

// openAs opens a session with a new Connector.
func openAs(t testing.TB, n node, config driver.Config) *driver.Conn {
	t.Helper()
	conn, err := connect(t, n, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	})
	return conn
}

// run executes SQL and returns the rows of all statements, one line per row.
func run(t testing.TB, conn *driver.Conn, request driver.Request) (lines []string, err error) {
	t.Helper()
	results, err := conn.Execute(t.Context(), request)
	if err != nil {
		return nil, err
	}
	return drain(results)
}

// control executes a control verb and returns its rows, one line per row.
func control(t testing.TB, conn *driver.Conn, verb string, args ...string) ([]string, error) {
	t.Helper()
	results, err := conn.Control(t.Context(), verb, args...)
	if err != nil {
		return nil, err
	}
	return drain(results)
}

func drain(results *driver.Results) (lines []string, err error) {
	for results.NextResult() {
		for results.Next() {
			lines = append(lines, fmt.Sprint(results.Row()))
		}
	}
	if err := results.Err(); err != nil {
		return lines, err
	}
	return lines, results.Close()
}

func mustRun(t testing.TB, conn *driver.Conn, sql string, args ...any) []string {
	t.Helper()
	got, err := run(t, conn, driver.Request{SQL: sql, Args: args})
	if err != nil {
		t.Fatalf("%.100s: %v", sql, err)
	}
	return got
}

func mustControl(t testing.TB, conn *driver.Conn, verb string, args ...string) []string {
	t.Helper()
	rows, err := control(t, conn, verb, args...)
	if err != nil {
		t.Fatalf("%s %.100q: %v", verb, args, err)
	}
	return rows
}

// refuses executes a control verb and expects an error that contains says.
func refuses(t testing.TB, conn *driver.Conn, says, verb string, args ...string) {
	t.Helper()
	if _, err := control(t, conn, verb, args...); err == nil || !strings.Contains(err.Error(), says) {
		t.Errorf("%s %.100q returns %v, want %q", verb, args, err, says)
	}
}

// expectError executes a request and expects an error that contains says.
func expectError(t testing.TB, conn *driver.Conn, request driver.Request, says string) {
	t.Helper()
	if _, err := run(t, conn, request); err == nil || !strings.Contains(err.Error(), says) {
		t.Errorf("%+v returns %v, want %q", request, err, says)
	}
}

// expect executes a request and compares its rows.
func expect(t testing.TB, conn *driver.Conn, request driver.Request, want string) {
	t.Helper()
	if got, err := run(t, conn, request); err != nil || fmt.Sprint(got) != want {
		t.Errorf("%.100q answers %v, %v; want %s", request.SQL, got, err, want)
	}
}

// raw is a session without the driver: the test sends and receives the frames.
type raw struct {
	testing.TB
	*transport.Conn
	id uint64
	// session is the session's ID.
	session []byte
}

// dialRaw connects. It sends nothing.
func dialRaw(t testing.TB, n node, credential *identity.Credential) *raw {
	t.Helper()
	var options transport.SessionOptions
	if m, simulated := n.(*member); simulated {
		options.Dial = m.cluster.Network.Dial
	}
	conn, err := transport.DialSQL(t.Context(), n.Address(), credential, options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return &raw{TB: t, Conn: conn}
}

// greeted opens a raw session with the role admin.
func greeted(t testing.TB, n node, dir string) *raw {
	t.Helper()
	return greetedAs(t, n, credential(t, dir, identity.RoleAdmin), good)
}

// greetedAs opens a raw session with a Hello that the node must accept.
func greetedAs(t testing.TB, n node, credential *identity.Credential, hello *sqlpb.Hello) *raw {
	t.Helper()
	r := dialRaw(t, n, credential)
	r.hello(hello)
	if frame := r.next(); frame.GetWelcome() == nil {
		t.Fatalf("the answer to hello is %v", frame)
	}
	return r
}

func (r *raw) send(frame *sqlpb.ClientFrame) {
	r.Helper()
	if err := errors.Join(r.Send(frame), r.Flush()); err != nil {
		r.Fatalf("sending %v: %v", frame, err)
	}
}

func (r *raw) hello(hello *sqlpb.Hello) {
	r.Helper()
	r.session = hello.Session
	r.send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Hello{Hello: hello}})
}

// execute sends an Execute with one statement per text and returns its ID.
func (r *raw) execute(x *sqlpb.Execute, sql ...string) uint64 {
	r.Helper()
	for _, text := range sql {
		x.Statements = append(x.Statements, &sqlpb.Statement{Sql: text})
	}
	r.id++
	x.Id = r.id
	r.send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Execute{Execute: x}})
	return r.id
}

func (r *raw) cancel(id uint64) {
	r.Helper()
	r.send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Cancel{Cancel: &sqlpb.Cancel{Id: id}}})
}

func (r *raw) ping(id uint64) {
	r.Helper()
	r.send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Ping{Ping: &sqlpb.Ping{Id: id}}})
}

// receive returns the next frame that answers something, or the error that ended the session.
func (r *raw) receive() (*sqlpb.ServerFrame, error) {
	watch := time.AfterFunc(patience, func() { r.Close() })
	defer watch.Stop()
	for {
		frame := new(sqlpb.ServerFrame)
		if err := r.Recv(frame); err != nil {
			return nil, err
		}
		if pong := frame.GetPong(); frame.GetMoved() == nil && (pong == nil || pong.Id != 0) {
			if welcome := frame.GetWelcome(); welcome != nil {
				r.session = welcome.Session
			}
			return frame, nil
		}
	}
}

func (r *raw) next() *sqlpb.ServerFrame {
	r.Helper()
	frame, err := r.receive()
	if err != nil {
		r.Fatalf("waiting for a frame: %v", err)
	}
	return frame
}

// answer is the complete answer to one request.
type answer struct {
	rows   [][]any
	frames []int // sizes of the frames of rows
	dones  []*sqlpb.Done
	err    *sqlpb.Error
	pongs  int
}

// answer reads the frames up to the last one of the request.
func (r *raw) answer() (a answer) {
	r.Helper()
	columns := 0
	for {
		switch f := r.next().Frame.(type) {
		case *sqlpb.ServerFrame_Columns:
			columns = len(f.Columns.Columns)
		case *sqlpb.ServerFrame_Rows:
			rows, err := wire.DecodeRows(f.Rows.Packed, columns, int(f.Rows.Count))
			if err != nil {
				r.Fatal(err)
			}
			a.rows, a.frames = append(a.rows, rows...), append(a.frames, len(f.Rows.Packed))
		case *sqlpb.ServerFrame_Pong:
			a.pongs++
		case *sqlpb.ServerFrame_Error:
			a.err = f.Error
			return a
		case *sqlpb.ServerFrame_Done:
			if a.dones = append(a.dones, f.Done); !f.Done.More {
				return a
			}
		default:
			r.Fatalf("%v is not part of an answer", f)
		}
	}
}

func isDenied(err error) bool { return errors.Is(err, driver.ErrDenied) }
