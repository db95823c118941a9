package driver

import (
	"database/sql"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

func noShop(request uint64) *sqlpb.ServerFrame {
	return failed(request, sqlpb.Class_CLASS_NO_DATABASE, sqlpb.Retry_RETRY_NEVER, "shop was dropped")
}

// withShop returns a cluster with the database shop. Its nodes refuse statements for an earlier database of this name, and count
// the others by the id of their database.
func withShop(nodes int) (f *fakeCluster, executed map[uint64]int) {
	f, executed = newFake(nodes), make(map[uint64]int)
	f.shop = 10
	for _, n := range f.nodes {
		n.serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
			dropped, x := false, frame.GetExecute()
			f.set(func() {
				if dropped = s.shop != f.shop; x != nil && !dropped {
					executed[s.shop]++
				}
			})
			if x != nil && dropped {
				s.send(noShop(x.Id))
			} else {
				s.answer(frame)
			}
		}
	}
	return f, executed
}

// replaceShop drops the database and creates it again. With cut, the nodes also end all sessions.
func (f *fakeCluster) replaceShop(cut bool) {
	f.set(func() { f.shop += 10 })
	if cut {
		f.each(func(s *fakeSession) { s.cut() })
	}
}

func TestUnknownDatabaseNeedsOneAnswer(t *testing.T) {
	f := newFake(2)
	c := f.connector(t, Config{Addresses: []string{"n1:1", "n2:1"}, Database: "shop"})
	if _, err := c.Open(t.Context()); !errors.Is(err, ErrNoDatabase) || errors.Is(err, ErrUnreachable) || len(f.nodes[1].hellos) > 0 {
		t.Fatalf("got %v after %d hellos to the second node", err, len(f.nodes[1].hellos))
	}
	f.set(func() { f.shop = 10 })
	if conn, err := c.Open(t.Context()); err != nil || conn.Database() != "shop" || conn.Node() != 1 {
		t.Fatalf("after its creation: %v", err)
	}
}

func TestNodeWithoutDatabasesIsRefused(t *testing.T) {
	f, _ := withShop(2)
	f.nodes[0].old = true
	if _, err := f.connector(t, Config{Database: "shop"}).Open(t.Context()); err == nil || !strings.Contains(err.Error(), `cannot open "shop": upgrade it`) {
		t.Errorf("at the old node: %v", err)
	}
	if conn := f.open(t, Config{Addresses: []string{"n1:1", "n2:1"}, Database: "shop"}); conn.Node() != 2 {
		t.Errorf("the session is at node %d", conn.Node())
	}
	for _, name := range []string{"", DefaultDatabase} {
		if conn := f.open(t, Config{Database: name}); conn.Database() != DefaultDatabase {
			t.Errorf("%q selects %q", name, conn.Database())
		}
	}
}

// A Conn never continues in another database of the same name, not even with a new session.
func TestConnKeepsItsDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, executed := withShop(2)
		conn := f.open(t, Config{Database: "shop"})
		run(t, conn, "BEGIN")
		run(t, conn, "DELETE FROM t")
		commit := conn.NextCommit()
		run(t, conn, "COMMIT")
		f.replaceShop(true)
		for range 2 {
			if _, err := all(t.Context(), conn, Request{SQL: "DELETE FROM t"}); !errors.Is(err, ErrNoDatabase) {
				t.Errorf("got %v", err)
			}
			time.Sleep(SessionLifetime)
		}
		other := f.open(t, Config{Database: "shop"})
		if err := errors.Join(other.Reset(t.Context()), other.ResolveCommit(t.Context(), commit)); !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("the commit in the dropped database: %v", err)
		}
		if executed[20] != 0 {
			t.Errorf("the new database has executed %d statements", executed[20])
		}
	})
}

func TestPoolFollowsTheName(t *testing.T) {
	for _, cut := range []bool{false, true} {
		f, executed := withShop(1)
		pool := sql.OpenDB(f.connector(t, Config{Database: "shop"}))
		defer pool.Close()
		write := func() error {
			_, err := pool.Exec("DELETE FROM t")
			return err
		}
		transact := func() error {
			return runOnce(t.Context(), pool, nil, func(tx *sql.Tx) error {
				_, err := tx.Exec("DELETE FROM t")
				return err
			})
		}
		for i, use := range []func() error{write, write, transact} {
			if err := use(); err != nil || executed[f.shop] != 1 {
				t.Fatalf("cut %v, use %d: %v, executed %v", cut, i, err, executed)
			}
			f.replaceShop(cut)
		}
		err := runOnce(t.Context(), pool, nil, func(tx *sql.Tx) error {
			_, first := tx.Exec("DELETE FROM t")
			f.replaceShop(cut)
			_, second := tx.Exec("DELETE FROM t")
			return errors.Join(first, second)
		})
		if err == nil || executed[f.shop] != 0 {
			t.Errorf("cut %v: an open transaction: %v, executed %v", cut, err, executed)
		}
		f.set(func() { f.shop = 0 })
		if err := write(); !errors.Is(err, ErrNoDatabase) {
			t.Errorf("cut %v: without the database: %v", cut, err)
		}
	}
}

// The first attempt may be part of a backup from which the new database was restored.
func TestLostWriteStaysInItsDatabase(t *testing.T) {
	for _, refusal := range []string{"hello", "entry"} {
		synctest.Test(t, func(t *testing.T) {
			f, _ := withShop(1)
			f.nodes[0].serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
				if x := frame.GetExecute(); x.Repeated {
					refused := noShop(x.Id)
					refused.GetError().Index = 19
					f.replaceShop(false)
					s.send(refused)
					return
				}
				if refusal == "hello" {
					f.replaceShop(false)
				}
				s.cut()
			}
			conn := f.open(t, Config{Database: "shop"})
			if err := conn.ResetSession(t.Context()); err != nil {
				t.Fatal(err)
			}
			_, err := all(t.Context(), conn, Request{SQL: "DELETE FROM t"})
			if !errors.Is(err, ErrOutcomeUnknown) || errors.Is(err, ErrNoDatabase) || !strings.Contains(err.Error(), "shop was dropped") {
				t.Errorf("refused %s: %v", refusal, err)
			}
			f.each(func(s *fakeSession) {
				if s.shop != 10 && s.id != nil {
					t.Errorf("refused %s: the new database has a session", refusal)
				}
			})
		})
	}
}

// A node that ends the session does not say whether it has executed the request.
func TestScriptIsNotRepeatedAfterADrop(t *testing.T) {
	f, _ := withShop(1)
	f.nodes[0].serve = func(s *fakeSession, _ *sqlpb.ClientFrame) {
		f.replaceShop(false)
		s.send(noShop(0))
	}
	conn := f.open(t, Config{Database: "shop"})
	reset := conn.ResetSession(t.Context())
	_, err := all(t.Context(), conn, Request{SQL: "DELETE FROM t; DELETE FROM u"})
	if sent := len(f.nodes[0].executed()); reset != nil || !errors.Is(err, ErrOutcomeUnknown) || sent != 1 {
		t.Errorf("got %v and %v after %d attempts", reset, err, sent)
	}
}

func TestChangesEndWithTheirDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := withShop(2)
		f.nodes[0].serve = func(*fakeSession, *sqlpb.ClientFrame) { f.replaceShop(true) }
		var last error
		for _, last = range f.connector(t, Config{Database: "shop"}).Changes(t.Context(), 15) {
		}
		if !errors.Is(last, ErrNoDatabase) {
			t.Errorf("got %v", last)
		}
	})
}

// The leader knows of the drop before the node of the session, which opens the old database again meanwhile.
func TestPoolFollowsTheNameAtSlowNode(t *testing.T) {
	for refusals, want := range map[int]error{3: nil, maxReturns + 2: ErrNoDatabase} {
		f, executed := withShop(1)
		serve := f.nodes[0].serve
		f.nodes[0].serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
			x := frame.GetExecute()
			if x == nil || refusals == 0 {
				serve(s, frame)
				return
			}
			if refusals--; refusals == 0 {
				f.replaceShop(false)
			}
			s.send(noShop(x.Id))
		}
		conn := f.open(t, Config{Database: "shop"})
		reset := conn.ResetSession(t.Context())
		_, err := all(t.Context(), conn, Request{SQL: "DELETE FROM t"})
		if reset != nil || !errors.Is(err, want) || (executed[20] == 1) != (want == nil) {
			t.Errorf("got %v and %v, want %v; executed %v", reset, err, want, executed)
		}
	}
}
