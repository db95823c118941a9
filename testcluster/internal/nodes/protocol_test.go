package nodes_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// garbage returns a frame with arbitrary bytes instead of a message.
func garbage(content []byte) *sqlpb.ClientFrame {
	frame := new(sqlpb.ClientFrame)
	frame.ProtoReflect().SetUnknown(content)
	return frame
}

// ends checks that the session receives an error of its own and then ends.
func (r *raw) ends(t *testing.T, class sqlpb.Class, says string) {
	t.Helper()
	for {
		frame, err := r.receive()
		if err != nil {
			t.Fatalf("the session ends with %v, want an error with %q", err, says)
		}
		if e := frame.GetError(); e != nil && e.Id == 0 {
			if e.Class != class || !strings.Contains(e.Message, says) {
				t.Errorf("the session ends with %v, want %v and %q", e, class, says)
			}
			break
		}
	}
	for {
		if _, err := r.receive(); err == io.EOF {
			return
		} else if err != nil {
			t.Fatalf("after its error the session ends with %v, want the end of the stream", err)
		}
	}
}

// violations are frames that no client of this version sends.
var violations = []struct {
	name  string
	hello *sqlpb.Hello // nil: the frame below is the first
	send  func(*raw)
	class sqlpb.Class
	says  string
}{
	{"on behalf", &sqlpb.Hello{Version: 1, OnBehalf: &sqlpb.Principal{Name: "x", Role: sqlpb.Role_ROLE_ADMIN}}, nil,
		sqlpb.Class_CLASS_DENIED, "only a member of the cluster"},
	{"two at once", good, func(r *raw) {
		r.execute(&sqlpb.Execute{}, endless)
		r.execute(&sqlpb.Execute{}, "select 1")
	}, protocolClass, "request 2 arrived while request 1 runs"},
	{"request zero", good, func(r *raw) { r.send(&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Execute{Execute: &sqlpb.Execute{}}}) },
		protocolClass, "id above zero"},
	{"unknown frame", good, func(r *raw) { r.send(garbage([]byte{0xfa, 0x01, 0x00})) }, protocolClass, "does not know"},
	{"no message", good, func(r *raw) { r.send(garbage(bytes.Repeat([]byte{0xff}, 100))) }, protocolClass, "reading a frame"},
	{"no message first", nil, func(r *raw) { r.send(garbage([]byte("GET / HTTP/1.1\r\n"))) }, protocolClass, "reading the first frame"},
}

// A client that violates the protocol receives an error and its session ends. Other sessions are not
// affected.
func TestProtocolViolations(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	admin := credential(t, dir, identity.RoleAdmin)
	healthy := dialRaw(t, n, admin)
	healthy.hello(&sqlpb.Hello{Version: 1})
	welcome := healthy.next().GetWelcome()
	for _, test := range violations {
		t.Run(test.name, func(t *testing.T) {
			r := dialRaw(t, n, admin)
			if test.hello != nil {
				r.hello(test.hello)
			}
			if test.send != nil {
				test.send(r)
			}
			r.ends(t, test.class, test.says)
			healthy.execute(&sqlpb.Execute{}, "select 1")
			if a := healthy.answer(); fmt.Sprint(a.rows) != "[[1]]" {
				t.Errorf("the other session returns %v", a)
			}
		})
	}
	if welcome.Node != 1 || welcome.Version != 1 || len(welcome.Session) != 16 || welcome.Leader != 1 || len(welcome.Members) != 1 {
		t.Errorf("the Welcome is %v", welcome)
	}
}

var good = &sqlpb.Hello{Version: 1}

const protocolClass = sqlpb.Class_CLASS_PROTOCOL

// A request that fails does not end its session.
func TestRequestErrors(t *testing.T) {
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir, MaxStatements: 3})
	r := greeted(t, n, dir)
	for _, test := range []struct {
		name  string
		x     *sqlpb.Execute
		sql   []string
		class sqlpb.Class
		says  string
	}{
		{"too many", &sqlpb.Execute{}, []string{"select 1", "select 2", "select 3", "select 4"}, sqlpb.Class_CLASS_TOO_LARGE, "4 statements and may hold 3"},
		{"read only later", &sqlpb.Execute{ReadOnly: true, Seq: 1}, []string{"select 1; create table no(x)"}, sqlpb.Class_CLASS_DENIED, "read-only"},
		{"policy", &sqlpb.Execute{Seq: 1}, []string{"attach 'x' as y"}, sqlpb.Class_CLASS_DENIED, "attach is not supported"},
		{"deadline", &sqlpb.Execute{TimeoutMs: 30}, []string{endless}, sqlpb.Class_CLASS_CANCELLED, "interrupted: the deadline passed before the request was complete; nothing was changed"},
		{"wide row", &sqlpb.Execute{}, []string{"select zeroblob(20000000), zeroblob(20000000)"}, sqlpb.Class_CLASS_TOO_LARGE, "a row of 4000001"},
		{"large value", &sqlpb.Execute{}, []string{"select zeroblob(40000000)"}, sqlpb.Class_CLASS_TOO_LARGE, "the limit of the setting sql.max_value_bytes"},
		{"wide name", &sqlpb.Execute{}, []string{"select 1 as '" + strings.Repeat("n", 17<<20) + "', 1 as '" + strings.Repeat("m", 14<<20) + "'"}, sqlpb.Class_CLASS_UNSPECIFIED, ""},
		{"long garbage", &sqlpb.Execute{Seq: 1}, []string{"garbage '" + strings.Repeat("garbage ", 2<<20) + "'"}, sqlpb.Class_CLASS_SQL, "syntax error"},
	} {
		t.Run(test.name, func(t *testing.T) {
			id := r.execute(test.x, test.sql...)
			a := r.answer()
			if test.class == sqlpb.Class_CLASS_UNSPECIFIED {
				if a.err != nil {
					t.Errorf("the error is %v", a.err.Message)
				}
			} else if a.err == nil || a.err.Id != id || a.err.Class != test.class || !strings.Contains(a.err.Message, test.says) {
				t.Errorf("the error is %v, want %v and %q", a.err, test.class, test.says)
			}
			r.execute(&sqlpb.Execute{}, "select 1")
			if a := r.answer(); fmt.Sprint(a.rows) != "[[1]]" {
				t.Errorf("the next request returns %v", a)
			}
		})
	}
}

// A session answers Ping while a request runs. Cancel ends only the running request with its ID, and has no effect if
// it arrives late or repeatedly.
func TestPingAndCancel(t *testing.T) {
	dir := t.TempDir()
	r := greeted(t, openNode(t, dir), dir)
	id := r.execute(&sqlpb.Execute{}, endless)
	r.cancel(id + 1)
	r.cancel(0)
	awaitRunning(r)
	r.ping(5)
	if frame := r.next(); frame.GetPong().GetId() != 5 {
		t.Errorf("the answer to a ping during a request is %v", frame)
	}
	r.cancel(id)
	r.cancel(id)
	if a := r.answer(); a.err.GetClass() != sqlpb.Class_CLASS_CANCELLED || a.err.Id != id || a.err.Message != "interrupted: cancelled by the client; nothing was changed" {
		t.Errorf("the cancelled request ends with %v", a.err)
	}
	r.cancel(id)
	r.execute(&sqlpb.Execute{}, "select 'alive'")
	if a := r.answer(); fmt.Sprint(a.rows) != "[[alive]]" {
		t.Errorf("after the cancellation the session returns %v", a)
	}
}

// A read at an index beyond the log is refused, and does not end its session.
func TestReadAheadOfNode(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{Nodes: 1}, func(t *testing.T, c *cluster) {
		r := c.raw(0)
		id := r.execute(&sqlpb.Execute{MinIndex: 1 << 40, TimeoutMs: 30}, "select 1")
		e := r.answer().err
		if e.GetId() != id || e.Class != sqlpb.Class_CLASS_GONE || e.Retry != sqlpb.Retry_RETRY_NEVER ||
			!strings.Contains(e.Message, "returned to an older state") {
			t.Errorf("the error is %v", e)
		}
		r.execute(&sqlpb.Execute{}, "select 1")
		if a := r.answer(); fmt.Sprint(a.rows) != "[[1]]" {
			t.Errorf("the next request returns %v", a)
		}
	})
}

// A request and a Ping that follows it are both answered, whichever ends first.
func TestPingDuringDeadline(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir, TransactionIdle: time.Minute})
	mustRun(t, open(t, n, dir), "create table t(a)")
	greeted(t, n, dir).begin(&sqlpb.Begin{Immediate: true}).well(t, isOpen)
	var clients sync.WaitGroup
	for range 8 {
		r := greeted(t, n, dir)
		clients.Go(func() {
			for i := range uint32(40) {
				id := r.execute(&sqlpb.Execute{TimeoutMs: 1 + i%3}, "insert into t values(1)")
				r.ping(id)
				a := r.answer()
				if a.err.GetId() != id || a.pongs == 0 && r.next().GetPong().GetId() != id {
					t.Errorf("request %d, which waits for the write lock, and its ping end with %v", id, a)
					return
				}
			}
			r.cancel(r.execute(&sqlpb.Execute{}, endless))
			if a := r.answer(); a.err.GetClass() != sqlpb.Class_CLASS_CANCELLED {
				t.Errorf("the cancelled request ends with %v", a.err)
			}
		})
	}
	clients.Wait()
}

// Closing the connection ends the running request.
func TestConnectionEndsRequest(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	r := greeted(t, n, dir)
	r.execute(&sqlpb.Execute{}, endless)
	awaitRunning(r)
	r.Close()
	closeNode(t, n) // goleak checks that no goroutine remains
}

// The session of a client that does not read its rows is closed shortly after the read has ended, here by its deadline.
func TestStalledClient(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{Nodes: 1}, func(t *testing.T, c *cluster) {
		n, dir := c.nodes[0], c.dir(0)
		r := greeted(t, n, dir)
		// A read that ends before its rows fill the window of the stream leaves a healthy session.
		r.execute(&sqlpb.Execute{TimeoutMs: 1000},
			"with recursive c(x) as (select 1 union all select x + 1 from c) select zeroblob(1000000) from c")
		admin := open(t, n, dir)
		c.Until("the end of the session", func() error {
			if list, err := control(t, admin, "sessions"); err != nil || len(list) != 1 {
				return fmt.Errorf("%d sessions, %v", len(list), err)
			}
			return nil
		})
		expect(t, admin, driver.Request{SQL: "select 1"}, "[[1]]")
	})
}

// ownID returns a session ID of a user with a creation time.
func ownID(user string, made uint64) []byte {
	id := append(binary.BigEndian.AppendUint64(nil, made), "rand"...)
	sum := sha256.Sum256(append(id[:12:12], user...))
	return append(id, sum[:4]...)
}

// A client can resume its session ID if the session has not expired. A new ID begins with the cluster's age.
func TestSessionID(t *testing.T) {
	dir := t.TempDir()
	var ahead atomic.Int64
	n := openWith(t, db.Machine{Clock: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }}.Apply(db.Config{Data: dir}))
	conn := open(t, n, dir)
	mustRun(t, conn, "create table old(x)")
	for range 61 {
		ahead.Add(int64(time.Minute))
		mustRun(t, conn, "update old set x = 1")
	}
	admin := credential(t, dir, identity.RoleAdmin)
	mine := ownID("tester", 0x7e7e7e7e7e7e7e7e)
	r := dialRaw(t, n, admin)
	r.hello(&sqlpb.Hello{Version: 1, Session: mine})
	if w := r.next().GetWelcome(); !bytes.Equal(w.Session, mine) {
		t.Errorf("the session is %x", w.Session)
	}
	r.execute(&sqlpb.Execute{Seq: 1}, "create table t(x)")
	if a := r.answer(); a.err.GetClass() != sqlpb.Class_CLASS_SESSION || !strings.Contains(a.err.Message, "lost") {
		t.Fatalf("a write of a session with a future creation time: %v", a.err)
	}
	r = dialRaw(t, n, admin)
	r.hello(&sqlpb.Hello{Version: 1, Session: ownID("admin", 0)})
	if e := r.next().GetError(); e.GetClass() != sqlpb.Class_CLASS_DENIED {
		t.Errorf("resuming another user's session: %v", e)
	}
	r = greetedAs(t, n, admin, &sqlpb.Hello{Version: 1, Session: ownID("tester", 0)})
	r.execute(&sqlpb.Execute{Seq: 1}, "create table t(x)")
	if a := r.answer(); a.err.GetClass() != sqlpb.Class_CLASS_SESSION {
		t.Fatalf("a write of an expired session: %v", a.err)
	}
	r = dialRaw(t, n, admin)
	r.hello(&sqlpb.Hello{Version: 1})
	w := r.next().GetWelcome()
	if made := time.Duration(binary.BigEndian.Uint64(w.Session)); made < time.Hour || made > 2*time.Hour {
		t.Errorf("the session %x was created at the age %v", w.Session, made)
	}
	r.execute(&sqlpb.Execute{Seq: 1}, "create table t(x)")
	if a := r.answer(); a.err != nil {
		t.Fatal(a.err)
	}
}
