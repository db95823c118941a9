package cli

import (
	"context"
	"database/sql"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// The program of the lesson about a learner has demoReaders connections, each of which reads at demoReadInterval. It stops
// demoReadTime after the page has last asked for it.
const (
	demoReaders      = 24
	demoReadInterval = 200 * time.Millisecond
	demoReadTime     = 2 * time.Minute
)

// demoReads is an application with spread=true that reads from the cluster of a demo. It is not told about new nodes. The zero
// value is ready to use.
type demoReads struct {
	mu      sync.Mutex  // guards stop
	stop    *time.Timer // ends the running program; nil before the first one
	running sync.WaitGroup
}

// start starts the program, or lets it run for longer. It stops at the latest when ctx ends.
func (r *demoReads) start(ctx context.Context, t target, logger *slog.Logger) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stop != nil && r.stop.Stop() {
		r.stop.Reset(demoReadTime)
		return nil
	}
	connector, err := driver.NewConnector(driver.Config{
		Addresses: strings.Split(t.address, ","), Credential: t.credential, Spread: true, Client: "lesson",
	})
	if err != nil {
		return err
	}
	pool := sql.OpenDB(connector)
	pool.SetMaxIdleConns(demoReaders)
	ctx, cancel := context.WithCancel(ctx)
	r.stop = time.AfterFunc(demoReadTime, cancel)
	r.running.Go(func() {
		readUntil(ctx, pool, logger)
		if err := pool.Close(); err != nil {
			logger.Warn("closing the connections of the lesson", "err", err)
		}
	})
	return nil
}

// readUntil reads on all connections until ctx ends. Reads fail while another lesson has stopped all nodes.
func readUntil(ctx context.Context, pool *sql.DB, logger *slog.Logger) {
	ticker := time.NewTicker(demoReadInterval)
	defer ticker.Stop()
	for {
		if err := readOnEach(ctx, pool, demoReaders); err != nil {
			logger.Debug("a read of the lesson has failed", "err", err)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// readOnEach reads once on each of some connections. It holds them meanwhile, like the concurrent requests of a busy
// application, because a pool with so few reads would otherwise use only one.
func readOnEach(ctx context.Context, pool *sql.DB, connections int) error {
	for range connections {
		conn, err := pool.Conn(ctx)
		if err != nil {
			return err
		}
		defer conn.Close()
		var tables int
		if err := conn.QueryRowContext(ctx, "select count(*) from sqlite_schema").Scan(&tables); err != nil {
			return err
		}
	}
	return nil
}
