package nodes_test

import (
	"errors"
	"testing"
	"time"

	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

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

// endless is a read that never ends.
const endless = "with recursive c(x) as (select 1 union all select x + 1 from c) select count(*) from c"

// awaitRunning returns when the session has received the last request: it processes frames in order.
func awaitRunning(r *raw) {
	r.Helper()
	r.ping(99)
	if frame := r.next(); frame.GetPong().GetId() != 99 {
		r.Fatalf("the answer to a ping during a request is %v", frame)
	}
}
