package whole

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// application is a pool of database/sql whose use of the network a test can count and change.
type application struct {
	*sql.DB
	cluster *Cluster
	// These count the attempts to connect, the sessions that were resumed on another stream, and the verb contact.
	dials, moves, questions atomic.Int64
	// route replaces the address of an attempt to connect, and onSend sees each frame. Set both before any use.
	route  func(address string) string
	onSend func(*sqlpb.ClientFrame)
	// streams has the address of each *transport.Conn, and refused contains those at which no process listens.
	streams, refused sync.Map
}

// application returns an application with the addresses of some nodes, for which the table t exists.
func (c *Cluster) application(config driver.Config, nodes ...*Node) *application {
	c.Leader().Exec("create table if not exists t(v)")
	time.Sleep(time.Second)
	a := &application{cluster: c, route: func(to string) string { return to }, onSend: func(*sqlpb.ClientFrame) {}}
	for _, n := range nodes {
		config.Addresses = append(config.Addresses, n.Address())
	}
	const own = 3 // further sessions share a connection
	dialer := transport.NewDialer(c.credential.Load(), transport.SessionOptions{Dial: c.Network.Dial}, own)
	config.Dial = func(ctx context.Context, address string) (driver.Stream, error) {
		a.dials.Add(1)
		if _, is := a.refused.Load(address); is {
			return nil, errors.New("connection refused")
		}
		conn, err := dialer.Dial(ctx, a.route(address))
		if err != nil {
			return nil, err
		}
		a.streams.Store(conn, address)
		return applicationStream{conn, a}, nil
	}
	a.DB = sql.OpenDB(c.newConnector(config))
	a.SetMaxIdleConns(32)
	c.Cleanup(func() { c.must(a.Close()) })
	return a
}

type applicationStream struct {
	*transport.Conn
	application *application
}

func (s applicationStream) Send(m proto.Message) error {
	frame := m.(*sqlpb.ClientFrame)
	if len(frame.GetHello().GetSession()) > 0 {
		s.application.moves.Add(1)
	}
	if frame.GetControl().GetVerb() == "contact" {
		s.application.questions.Add(1)
	}
	s.application.onSend(frame)
	return s.Conn.Send(m)
}

// reset does what the kernel of a killed process does with its connections.
func (a *application) reset(n *Node) {
	a.refused.Store(n.Address(), nil)
	for conn, address := range a.streams.Range {
		if address == n.Address() {
			conn.(*transport.Conn).Close()
		}
	}
}

// operation is a call of an application. It returns the number of rows that it has inserted.
type operation func(*application) (inserted int, err error)

func (a *application) read() (int, error) {
	return 0, a.QueryRow("select count(*) from t").Scan(new(int))
}

func (a *application) readLinearizably() (int, error) {
	ctx := driver.WithLevel(context.Background(), driver.LevelLinearizable)
	return 0, a.QueryRowContext(ctx, "select count(*) from t").Scan(new(int))
}

func (a *application) ping() (int, error) { return 0, a.Ping() }

func (a *application) prepare() (int, error) {
	statement, err := a.Prepare("select v from t")
	if err != nil {
		return 0, err
	}
	return 0, statement.Close()
}

func writeOf(bytes int) operation {
	return func(a *application) (int, error) {
		_, err := a.Exec("insert into t values(length(?))", make([]byte, bytes))
		return 1, err
	}
}

func (a *application) transact() (int, error) {
	return 1, driver.RunTx(context.Background(), a.DB, nil, func(tx *sql.Tx) error {
		_, err := tx.Exec("insert into t values(1)")
		return err
	})
}

// timed returns the duration of an operation that must succeed.
func (a *application) timed(o operation) time.Duration {
	a.cluster.Helper()
	begun := time.Now()
	_, err := o(a)
	a.cluster.must(err)
	return time.Since(begun)
}

// begin returns a transaction that has executed a statement.
func (a *application) begin(options *sql.TxOptions, statement string) *sql.Tx {
	a.cluster.Helper()
	tx, err := a.BeginTx(a.cluster.Context(), options)
	a.cluster.must(err)
	_, err = tx.Exec(statement)
	a.cluster.must(err)
	return tx
}

// longestPause repeats operations in parallel before and after a fault, and returns the longest duration of one. Each
// must succeed, and take effect once.
func (a *application) longestPause(fault func(), operations ...operation) (longest time.Duration) {
	c := a.cluster
	var mu sync.Mutex
	var workers sync.WaitGroup
	var acknowledged, stored int
	end := time.Now().Add(2 * time.Second)
	for _, o := range operations {
		workers.Go(func() {
			for ; time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
				begun := time.Now()
				inserted, err := o(a)
				if err != nil {
					c.Errorf("after %v: %v", time.Since(begun), err)
					return
				}
				mu.Lock()
				longest, acknowledged = max(longest, time.Since(begun)), acknowledged+inserted
				mu.Unlock()
			}
		})
	}
	time.Sleep(300 * time.Millisecond)
	fault()
	workers.Wait()
	c.must(a.QueryRowContext(driver.WithLevel(c.Context(), driver.LevelStrong), "select count(*) from t").Scan(&stored))
	if stored != acknowledged {
		c.Errorf("%d rows were acknowledged, and %d are stored", acknowledged, stored)
	}
	return longest
}
