package driver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/zone"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

func TestMain(m *testing.M) {
	zone.Pretend(time.UTC) // in other zones the requests differ, see TestZoneCostsNoRequest
	goleak.VerifyTestMain(m)
}

// fakeCluster is a cluster of simulated nodes in memory. A test determines their answers.
type fakeCluster struct {
	// window is the number of frames that a stream holds in each direction.
	window int

	mu     sync.Mutex
	nodes  []*fakeNode
	leader uint64
	// shop is the id of the only named database, or zero while it does not exist.
	shop  uint64
	tasks sync.WaitGroup
}

// fakeNode is a simulated node. Its address is its name.
type fakeNode struct {
	cluster *fakeCluster
	id      uint64
	name    string
	learner bool

	// The cluster's mutex guards the fields below once a session is open.

	// serve answers a request. If it is nil, answer does.
	serve    func(*fakeSession, *sqlpb.ClientFrame)
	down     bool               // dialling fails
	silent   bool               // dialling works, but no session is opened
	hanging  bool               // dialling does not return before its context ends
	dialTime time.Duration      // dialling takes this long
	distance time.Duration      // each frame takes this long to arrive
	ready    *bool              // what all nodes report about it
	old      bool               // it ignores the database in a hello
	epoch    string             // epoch of the cluster
	refusal  *sqlpb.ServerFrame // answers a hello
	dials    int
	sessions []*fakeSession
	requests []*sqlpb.ClientFrame // in order, without hellos
	hellos   []*sqlpb.Hello
}

// newFake returns a cluster of n nodes, n1 to nN, with n1 as its leader.
func newFake(n int) *fakeCluster {
	f := &fakeCluster{leader: 1, window: 4}
	for i := range n {
		f.nodes = append(f.nodes, &fakeNode{cluster: f, id: uint64(i + 1), name: fmt.Sprintf("n%d:1", i+1), ready: new(true)})
	}
	return f
}

// connector returns a Connector for the cluster. The default address is that of the first node.
func (f *fakeCluster) connector(t testing.TB, config Config) *Connector {
	t.Helper()
	if len(config.Addresses) == 0 {
		config.Addresses = []string{"n1:1"}
	}
	config, err := config.complete()
	if err != nil {
		t.Fatal(err)
	}
	c := newConnector(config, f.dial)
	t.Cleanup(func() {
		c.Close()
		f.each(func(s *fakeSession) { s.cut() })
		f.tasks.Wait()
	})
	return c
}

// open returns a session at the first node.
func (f *fakeCluster) open(t testing.TB, config Config) *Conn {
	t.Helper()
	conn, err := f.connector(t, config).Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

func (f *fakeCluster) each(do func(*fakeSession)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, n := range f.nodes {
		for _, s := range n.sessions {
			do(s)
		}
	}
}

// set changes fields that the mutex guards.
func (f *fakeCluster) set(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// kill cuts all sessions of a node and refuses new ones.
func (n *fakeNode) kill() {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	n.down = true
	for _, s := range n.sessions {
		s.cut()
	}
}

func (f *fakeCluster) members() (list []*sqlpb.Member) {
	for _, n := range f.nodes {
		list = append(list, &sqlpb.Member{Id: n.id, Name: n.name[:2], Address: n.name, Learner: n.learner, Ready: n.ready})
	}
	return list
}

var errDown = errors.New("no route to host")

func (f *fakeCluster) dial(ctx context.Context, address string) (Stream, error) {
	f.mu.Lock()
	i := slices.IndexFunc(f.nodes, func(n *fakeNode) bool { return n.name == address })
	if i < 0 {
		f.mu.Unlock()
		return nil, fmt.Errorf("no such host %s", address)
	}
	n := f.nodes[i]
	n.dials++
	down, hanging, dialTime := n.down, n.hanging, n.dialTime
	f.mu.Unlock()
	if dialTime > 0 {
		if err := sleep(ctx, dialTime); err != nil {
			return nil, err
		}
	}
	if hanging {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if down {
		return nil, errDown
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	s := &fakeSession{node: n, in: make(chan []byte, f.window), out: make(chan []byte, f.window)}
	s.ctx, s.cut = context.WithCancel(context.Background())
	n.sessions = append(n.sessions, s)
	f.tasks.Go(s.run)
	return &fakeStream{session: s}, nil
}

// fakeStream is the client's end of a session. It transfers encoded frames, as a network does.
type fakeStream struct {
	session *fakeSession
	buffer  [][]byte
}

func (s *fakeStream) Send(m proto.Message) error {
	if err := s.session.ctx.Err(); err != nil {
		return err
	}
	if size := proto.Size(m); size > wire.Limit(m) {
		return fmt.Errorf("%w: %d bytes", wire.ErrFrameTooLarge, size)
	}
	frame, err := proto.Marshal(m)
	s.buffer = append(s.buffer, frame)
	return err
}

func (s *fakeStream) Flush() error {
	for _, frame := range s.buffer {
		select {
		case s.session.in <- frame:
		case <-s.session.ctx.Done():
			return s.session.ctx.Err()
		}
	}
	s.buffer = nil
	return nil
}

func (s *fakeStream) Recv(m proto.Message) error {
	select { // frames sent before the cut are still received
	case frame := <-s.session.out:
		return proto.Unmarshal(frame, m)
	default:
	}
	select {
	case frame := <-s.session.out:
		return proto.Unmarshal(frame, m)
	case <-s.session.ctx.Done():
		return io.ErrUnexpectedEOF
	}
}

func (s *fakeStream) Close() error { s.session.cut(); return nil }

func (s *fakeStream) Err() error { return s.session.ctx.Err() }

// fakeSession is the node's end of a session.
type fakeSession struct {
	node    *fakeNode
	in, out chan []byte
	ctx     context.Context
	cut     context.CancelFunc
	id      []byte
	shop    uint64            // the id of its database
	tx      sqlpb.Transaction // belongs to the goroutine of run
}

func (s *fakeSession) run() {
	for {
		frame := s.recv()
		if frame == nil {
			return
		}
		var distance time.Duration
		s.node.cluster.set(func() { distance = s.node.distance })
		if distance > 0 && sleep(s.ctx, distance) != nil {
			return
		}
		if hello := frame.GetHello(); hello != nil {
			s.hello(hello)
			continue
		}
		f := s.node.cluster
		var serve func(*fakeSession, *sqlpb.ClientFrame)
		f.set(func() {
			s.node.requests = append(s.node.requests, frame)
			serve = s.node.serve
		})
		if serve != nil {
			serve(s, frame)
		} else {
			s.answer(frame)
		}
	}
}

// recv returns the next frame, or nil at the end of the session.
func (s *fakeSession) recv() *sqlpb.ClientFrame {
	select {
	case b := <-s.in:
		frame := new(sqlpb.ClientFrame)
		if err := proto.Unmarshal(b, frame); err != nil {
			panic(err)
		}
		return frame
	case <-s.ctx.Done():
		return nil
	}
}

func (s *fakeSession) hello(h *sqlpb.Hello) {
	f, n := s.node.cluster, s.node
	f.mu.Lock()
	n.hellos = append(n.hellos, h)
	silent, leader, refusal, epoch := n.silent, f.leader, n.refusal, n.epoch
	members, number := f.members(), len(n.hellos)
	var database string
	if h.Database != "" && !n.old {
		if database, s.shop = h.Database, f.shop; s.shop == 0 || h.DatabaseId != nil && *h.DatabaseId != s.shop {
			refusal = noShop(0)
		}
	}
	f.mu.Unlock()
	if silent {
		return
	}
	if refusal != nil {
		s.send(refusal)
		return
	}
	if s.id = h.Session; len(s.id) == 0 {
		s.id = fmt.Appendf(nil, "%-16s", fmt.Sprintf("session %s/%d", n.name, number))
	}
	s.send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Welcome{Welcome: &sqlpb.Welcome{
		Version: 1, Node: n.id, Session: s.id, Leader: leader, Members: members, Product: "rsqld test", Epoch: epoch,
		Database: database, DatabaseId: s.shop}}})
}

// send sends frames, and reports whether the session is still open.
func (s *fakeSession) send(frames ...*sqlpb.ServerFrame) bool {
	for _, frame := range frames {
		b, err := proto.Marshal(frame)
		if err != nil {
			panic(err)
		}
		select {
		case s.out <- b:
		case <-s.ctx.Done():
			return false
		}
	}
	return true
}

// answer is the default answer of a node: a select returns one row with its own text, anything else is a write at index
// 7.
func (s *fakeSession) answer(frame *sqlpb.ClientFrame) {
	switch f := frame.Frame.(type) {
	case *sqlpb.ClientFrame_Ping:
		s.send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Pong{Pong: &sqlpb.Pong{Id: f.Ping.Id}}})
	case *sqlpb.ClientFrame_Execute:
		sql := f.Execute.Statements[0].Sql
		if sqltext.IsSelect(sql) {
			s.send(columns(f.Execute.Id, "sql"), rowsFrame(f.Execute.Id, []any{sql}), done(f.Execute.Id, &sqlpb.Done{Index: 5, Transaction: s.tx}))
		} else {
			s.send(done(f.Execute.Id, &sqlpb.Done{Index: 7, Wrote: true, RowsAffected: 1, LastInsertId: 3, Transaction: s.tx}))
		}
	case *sqlpb.ClientFrame_Begin:
		s.tx = sqlpb.Transaction_TRANSACTION_OPEN
		s.send(done(f.Begin.Id, &sqlpb.Done{Index: 6, Transaction: s.tx}))
	case *sqlpb.ClientFrame_Commit:
		s.tx = sqlpb.Transaction_TRANSACTION_NONE
		s.send(done(f.Commit.Id, &sqlpb.Done{Index: 9}))
	case *sqlpb.ClientFrame_Rollback:
		s.tx = sqlpb.Transaction_TRANSACTION_NONE
		s.send(done(f.Rollback.Id, &sqlpb.Done{Index: 6}))
	case *sqlpb.ClientFrame_Control:
		s.send(columns(f.Control.Id, "verb"), rowsFrame(f.Control.Id, []any{f.Control.Verb}), done(f.Control.Id, &sqlpb.Done{}))
	}
}

// columns returns a frame. A name may be followed by a space and a declared type.
func columns(id uint64, names ...string) *sqlpb.ServerFrame {
	c := &sqlpb.Columns{Id: id}
	for _, name := range names {
		var column sqlpb.Column
		fmt.Sscan(name, &column.Name, &column.DeclaredType)
		c.Columns = append(c.Columns, &column)
	}
	return &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Columns{Columns: c}}
}

func rowsFrame(id uint64, rows ...[]any) *sqlpb.ServerFrame {
	var packed []byte
	for _, row := range rows {
		packed = wire.AppendRow(packed, row)
	}
	return &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Rows{Rows: &sqlpb.Rows{Id: id, Count: uint32(len(rows)), Packed: packed}}}
}

func done(id uint64, d *sqlpb.Done) *sqlpb.ServerFrame {
	d.Id = id
	return &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Done{Done: d}}
}

func failed(id uint64, class sqlpb.Class, retry sqlpb.Retry, message string) *sqlpb.ServerFrame {
	return &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Error{Error: &sqlpb.Error{
		Id: id, Class: class, Retry: retry, Message: message, Offset: -1}}}
}

// executed returns the Execute frames that a node received.
func (n *fakeNode) executed() (list []*sqlpb.Execute) {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	for _, frame := range n.requests {
		if x := frame.GetExecute(); x != nil {
			list = append(list, x)
		}
	}
	return list
}

// cancels returns the number of Cancel frames that a node received.
func (n *fakeNode) cancels() (count int) {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	for _, frame := range n.requests {
		if frame.GetCancel() != nil {
			count++
		}
	}
	return count
}

// readAll executes a request and returns the rows of all results.
func all(ctx context.Context, c *Conn, r Request) (rows [][]any, err error) {
	results, err := c.Execute(ctx, r)
	if err != nil {
		return nil, err
	}
	for results.NextResult() {
		for results.Next() {
			rows = append(rows, slices.Clone(results.Row()))
		}
	}
	return rows, errors.Join(results.Err(), results.Close())
}

// run executes text, which must succeed.
func run(t testing.TB, c *Conn, sql string) {
	t.Helper()
	if _, err := all(t.Context(), c, Request{SQL: sql}); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
}

// shift removes and returns the first element of a list that several sessions share. It returns false if the list is
// empty.
func (f *fakeCluster) shift(list *[]sqlpb.Class) (first sqlpb.Class, any bool) {
	f.set(func() {
		if any = len(*list) > 0; any {
			first, *list = (*list)[0], (*list)[1:]
		}
	})
	return first, any
}
