package whole

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// Pool is an application that uses database/sql: readers, and one writer whose writes they must see. Any error or stale read fails
// the test.
type Pool struct {
	cluster *Cluster
	db      *sql.DB
	table   string
	// written is the newest acknowledged value.
	written atomic.Int64

	mu      sync.Mutex // guards the fields below
	reads   map[uint64]int
	longest time.Duration
}

// Pool starts an application with a number of readers, each of which rests between its reads. It runs until the test ends.
func (c *Cluster) Pool(config driver.Config, readers int, rest time.Duration, nodes ...int) *Pool {
	tap := &Tap{sent: make(map[string]uint64), tally: c.Tally}
	p := &Pool{cluster: c, db: sql.OpenDB(c.connector(tap, config, nodes...)), table: "pool_" + c.Ledger.newClient(), reads: make(map[uint64]int)}
	p.db.SetMaxIdleConns(readers + 1)
	_, err := p.db.Exec(fmt.Sprintf("create table %[1]s(v); insert into %[1]s values(0)", p.table))
	c.must(err)
	var over atomic.Bool
	var workers sync.WaitGroup
	repeat := func(rest time.Duration, work func() error) {
		workers.Go(func() {
			for random := generator(c.options.Seed, fmt.Sprint(p.table, time.Now())); !over.Load(); {
				if err := work(); err != nil {
					c.Errorf("%s: %v\n%s", p.table, err, c.History.Around(time.Since(c.History.begun), ""))
					return
				}
				time.Sleep(rest/2 + time.Duration(random.Int64N(int64(rest))))
			}
		})
		time.Sleep(time.Nanosecond) // the next generator differs
	}
	for range readers {
		repeat(rest, p.read)
	}
	repeat(writeRest, p.write)
	c.load.crowds = append(c.load.crowds, func() {
		over.Store(true)
		workers.Wait()
		if err := p.db.Close(); err != nil {
			c.Errorf("closing %s: %v", p.table, err)
		}
	})
	return p
}

// writeRest is the average time between two writes of a Pool.
const writeRest = 500 * time.Millisecond

func (p *Pool) write() error {
	next := p.written.Load() + 1
	if _, err := p.db.Exec("update "+p.table+" set v = ?", next); err != nil {
		return fmt.Errorf("writing: %w", err)
	}
	p.written.Store(next)
	return p.read()
}

func (p *Pool) read() error {
	ctx, begun, least := context.Background(), time.Now(), p.written.Load()
	conn, err := p.db.Conn(ctx)
	if err != nil {
		return fmt.Errorf("connecting: %w", err)
	}
	var value int64
	var node uint64
	err = errors.Join(conn.QueryRowContext(ctx, "select v from "+p.table).Scan(&value),
		conn.Raw(func(raw any) error { node = raw.(*driver.Conn).Node(); return nil }), conn.Close())
	if err != nil {
		return fmt.Errorf("reading at node %d: %w", node, err)
	}
	if value < least {
		return fmt.Errorf("node %d returns %d after %d was acknowledged", node, value, least)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reads[node]++
	p.longest = max(p.longest, time.Since(begun))
	return nil
}

// Watch waits for a time. It returns the percentage of the reads that each node has answered meanwhile, by the ID of the node, and
// the duration of the longest one.
func (p *Pool) Watch(span time.Duration) (percent map[uint64]int, longest time.Duration) {
	p.mu.Lock()
	p.reads, p.longest = make(map[uint64]int), 0
	p.mu.Unlock()
	time.Sleep(span)
	p.mu.Lock()
	defer p.mu.Unlock()
	total := 0
	for _, reads := range p.reads {
		total += reads
	}
	percent = maps.Clone(p.reads)
	for node, reads := range percent {
		percent[node] = (100*reads + total/2) / total
	}
	return percent, p.longest
}
