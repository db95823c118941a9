//go:build crash

package process

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

var (
	crashKills = flag.Int("crash.kills", 50, "number of times that all processes are killed")
	crashSeed  = flag.Uint64("crash.seed", 1, "seed of the load")
)

// load writes to a table without a unique key, which shows repeated writes, and records the expected keys.
type load struct {
	t      *testing.T
	config driver.Config
	stop   chan struct{}
	group  sync.WaitGroup
	next   atomic.Int64
	// quiet is locked for writing to wait for the end of all writes.
	quiet sync.RWMutex

	mu sync.Mutex
	// there contains the keys whose insertion was acknowledged, and open those with an unknown outcome.
	there, open map[int64]bool
	acked       int
}

func (l *load) write(seed uint64) {
	chance := rand.New(rand.NewPCG(*crashSeed, seed))
	connector, err := driver.NewConnector(l.config)
	if err != nil {
		l.t.Error(err)
		return
	}
	defer connector.Close()
	var mine []int64
	for {
		conn, err := connector.Open(context.Background())
		for err == nil {
			if harness.IsClosed(l.stop) {
				conn.Close()
				return
			}
			l.quiet.RLock()
			mine, err = l.one(conn, chance, mine)
			l.quiet.RUnlock()
		}
		if conn != nil {
			conn.Close()
		}
	}
}

// one executes one write. It returns the keys of this writer that exist.
func (l *load) one(conn *driver.Conn, chance *rand.Rand, mine []int64) ([]int64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
	defer cancel()
	kind := chance.IntN(10)
	if len(mine) == 0 || kind < 6 {
		size := chance.IntN(200)
		if chance.IntN(20) == 0 {
			size = 100_000 + chance.IntN(400_000) // large enough to cause checkpoints of SQLite's WAL
		}
		key := l.next.Add(1)
		_, err := harness.Query(ctx, conn, driver.LevelSession, "insert into crash(k, v, b) values(?, random(), randomblob(?))", key, size)
		if l.note(key, true, err) {
			mine = append(mine, key)
		}
		return mine, err
	}
	i := chance.IntN(len(mine))
	if kind < 9 {
		_, err := harness.Query(ctx, conn, driver.LevelSession, "update crash set v = random(), at = current_timestamp where k = ?", mine[i])
		return mine, err
	}
	key := mine[i]
	mine = append(mine[:i], mine[i+1:]...)
	_, err := harness.Query(ctx, conn, driver.LevelSession, "delete from crash where k = ?", key)
	l.note(key, false, err)
	return mine, err
}

// note records the outcome of a write and reports whether it was acknowledged.
func (l *load) note(key int64, there bool, err error) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err == nil:
		l.acked++
		delete(l.open, key)
		if there {
			l.there[key] = true
		} else {
			delete(l.there, key)
		}
		return true
	case errors.Is(err, driver.ErrOutcomeUnknown):
		delete(l.there, key)
		l.open[key] = true
	}
	return false
}

// check compares the rows of a node with the acknowledged writes.
func (l *load) check(rows [][]any) (lost, doubled int) {
	found := make(map[int64]int, len(rows))
	for _, row := range rows {
		found[row[0].(int64)]++
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for key := range l.there {
		if found[key] == 0 {
			lost++
			l.t.Errorf("key %d was acknowledged but is missing", key)
		}
	}
	for key, n := range found {
		switch {
		case n > 1:
			doubled++
			l.t.Errorf("key %d exists %d times", key, n)
		case !l.there[key] && !l.open[key]:
			doubled++
			l.t.Errorf("key %d was deleted or refused but exists", key)
		}
	}
	return lost, doubled
}

// TestCrash kills all processes of a cluster at the same time, repeatedly and at random moments of a mixed load. No
// acknowledged write may be lost or executed twice, all nodes must have the same content, and each database file must
// be intact.
func TestCrash(t *testing.T) {
	nodes := Trio(t)
	nodes[0].Exec("create table crash(k integer, v integer, b blob, at text)", "create index crash_k on crash(k)", "create index crash_v on crash(v)")
	l := &load{t: t, config: configFor(nodes...), stop: make(chan struct{}), there: map[int64]bool{}, open: map[int64]bool{}}
	for i := range 8 {
		l.group.Go(func() { l.write(uint64(i)) })
	}
	chance := rand.New(rand.NewPCG(*crashSeed, 1<<32))
	var lost, doubled, unequal int
	for kill := range *crashKills {
		<-time.After(time.Duration(100+chance.IntN(900)) * time.Millisecond) // a random moment
		for _, p := range nodes {
			if err := p.run.Signal(os.Kill); err != nil {
				t.Fatal(err)
			}
		}
		for _, p := range nodes {
			p.Kill()
		}
		for _, i := range chance.Perm(3) {
			nodes[i].Launch()
		}
		for _, p := range nodes {
			p.Await()
		}
		l.quiet.Lock() // waits for the answers to the last writes
		var want string
		for i, p := range nodes {
			rows, text := l.look(p)
			if i == 0 {
				want = text
				more, twice := l.check(rows)
				lost, doubled = lost+more, doubled+twice
			} else if text != want {
				unequal++
				t.Errorf("kill %d: %s differs from %s: %s", kill+1, p.Name, nodes[0].Name, difference(text, want))
			}
		}
		l.quiet.Unlock()
		if t.Failed() {
			break
		}
	}
	close(l.stop)
	l.group.Wait()
	fmt.Fprintf(os.Stdout, "kills=%d acked=%d lost=%d doubled=%d unequal=%d\n", *crashKills, l.acked, lost, doubled, unequal)
}

// look reads all rows of a node at LevelLinearizable, and checks the integrity of its file.
func (l *load) look(p *Process) (rows [][]any, text string) {
	l.t.Helper()
	p.eventually("to answer", func(ctx context.Context) error {
		return harness.WithConn(ctx, p.Config(), func(conn *driver.Conn) (err error) {
			if rows, err = harness.Query(ctx, conn, driver.LevelLinearizable, "select k, v, length(b), substr(hex(b), 1, 16), at from crash order by rowid"); err != nil {
				return err
			}
			sound, err := harness.Query(ctx, conn, driver.LevelLocal, "pragma integrity_check")
			if err == nil && fmt.Sprint(sound) != "[[ok]]" {
				l.t.Fatalf("%s: integrity check: %v", p.Name, sound)
			}
			return err
		})
	})
	var b []byte
	for _, row := range rows {
		b = fmt.Appendln(b, row...)
	}
	return rows, string(b)
}
