package main

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/rsqld/rsqld/testcluster/internal/orders"
)

// A single is a server without replicas that has the table of package orders. It runs only while it is used.
type single struct {
	name string
	dir  string
	// fill creates the table.
	fill []string
	// start starts the server, and creates its files if there are none.
	start func() (system, *sql.DB, error)
	rows  int64 // that the table must have
}

// compareCold prints the latencies of random writes to a server whose files are not in the page cache.
func compareCold(h *host, o options, out io.Writer) error {
	dir, err := filepath.Abs(filepath.Join(cmp.Or(o.keep, h.dir), fmt.Sprint("cold-", o.cold, "GB")))
	if err == nil {
		err = os.MkdirAll(dir, 0o755)
	}
	if err != nil {
		return err
	}
	if inMemory(dir) {
		return fmt.Errorf("%s is in memory, so its files are never cold: choose a directory on a disk", dir)
	}
	rows := orders.Rows(o.cold)
	servers := []*single{singleNode(h, o, dir, rows), singlePostgres(h, o, dir, rows)}
	for _, s := range servers {
		if err := s.prepare(h, rows); err != nil {
			return fmt.Errorf("loading %s: %w", s.name, err)
		}
	}
	const header = "| system | writes | median, ms | p99 | p99.9 | longest | longest read | read from disk, MB |\n" +
		"|---|--:|--:|--:|--:|--:|--:|--:|\n"
	if _, err := io.WriteString(out, header); err != nil {
		return err
	}
	_, err = alternate(o.rounds, len(servers), func(side int) (sample, error) {
		if err := servers[side].measure(h, o, out); err != nil {
			return sample{}, fmt.Errorf("measuring %s: %w", servers[side].name, err)
		}
		return sample{}, nil
	})
	return err
}

func singleNode(h *host, o options, dir string, rows int64) *single {
	s := &single{name: "rsqld", dir: filepath.Join(dir, "rsqld"), fill: orders.SQLite.Statements(rows)}
	s.start = func() (system, *sql.DB, error) {
		c := &cluster{title: s.name, credential: filepath.Join(s.dir, "admin.pem")}
		program, err := findProgram(s.name, o.rsqld)
		if err == nil {
			c.leader, _, err = c.startNode(h, s.name, program, "--data", s.dir, "--memory", "256MiB")
		}
		if err == nil && o.profiles != "" {
			c.adminToken, err = c.addUser(fmt.Sprint("profiler", time.Now().UnixMilli()), "admin")
		}
		if err != nil {
			return nil, nil, err
		}
		db, err := sql.Open("rsqld", "rsqld://"+c.leader+"/?cred="+url.QueryEscape(c.credential))
		return c, db, err
	}
	return s
}

func singlePostgres(h *host, o options, dir string, rows int64) *single {
	s := &single{name: "PostgreSQL", dir: filepath.Join(dir, "postgres"),
		fill: append(orders.PostgreSQL.Statements(rows), "VACUUM ANALYZE", "CHECKPOINT")}
	s.start = func() (system, *sql.DB, error) {
		p, err := newPostgres(h, o.postgres, s.dir)
		if err == nil {
			err = p.startPrimary()
		}
		if err != nil {
			return nil, nil, err
		}
		db, err := p.open(p.primary, "")
		return p, db, err
	}
	return s
}

// use starts the server for the duration of a call.
func (s *single) use(h *host, do func(system, *sql.DB) error) error {
	server, db, err := s.start()
	if err != nil {
		return err
	}
	if err := errors.Join(do(server, db), db.Close()); err != nil {
		return err
	}
	return h.stopAll()
}

// prepare creates the table, unless an earlier run has completed it, and counts its rows.
func (s *single) prepare(h *host, rows int64) error {
	marker, began := s.dir+".loaded", time.Now()
	_, err := os.Stat(marker)
	isLoaded := err == nil
	if errors.Is(err, fs.ErrNotExist) {
		err = os.RemoveAll(s.dir)
	}
	if err != nil {
		return err
	}
	err = s.use(h, func(_ system, db *sql.DB) (err error) {
		if isLoaded {
			s.rows, err = number(db, orders.Count)
			return err
		}
		s.rows = rows
		if err := execute(db, s.fill); err != nil {
			return err
		}
		return s.checkRows(db)
	})
	if err != nil {
		return err
	}
	log.Printf("%s has %d rows after %.0f s", s.name, s.rows, time.Since(began).Seconds())
	return os.WriteFile(marker, nil, 0o644)
}

func (s *single) checkRows(db *sql.DB) error {
	rows, err := number(db, orders.Count)
	if err == nil && rows != s.rows {
		return fmt.Errorf("the table has %d rows instead of %d", rows, s.rows)
	}
	return err
}

// measure prints the line for one round.
func (s *single) measure(h *host, o options, out io.Writer) error {
	if err := evict(s.dir); err != nil {
		return err
	}
	before, err := readFromDisks()
	if err != nil {
		return err
	}
	return s.use(h, func(server system, db *sql.DB) error {
		var requests orders.Sample
		_, err := profiled(server, o, "cold", func() (sample, error) {
			load, err := orders.Start(db, orders.Rows(o.cold))
			if err == nil {
				time.Sleep(o.duration)
				s.rows += load.Stop()
				requests = load.Drain()
			}
			return sample{}, err
		})
		after, readErr := readFromDisks()
		if err := errors.Join(err, readErr); err != nil {
			return err
		}
		if requests.Failed > 0 {
			return fmt.Errorf("%d requests have failed, the first with: %w", requests.Failed, requests.Err)
		}
		ms := requests.Writes.Milliseconds
		_, err = fmt.Fprintf(out, "| %s | %d | %.1f | %.1f | %.1f | %.1f | %.1f | %d |\n", s.name, len(requests.Writes),
			ms(0.5), ms(0.99), ms(0.999), ms(1), requests.Reads.Milliseconds(1), (after-before)/1e6)
		return errors.Join(err, s.checkRows(db))
	})
}

// evict removes the files of a stopped server from the page cache. The kernel drops only pages that are on the disk.
func evict(dir string) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		return errors.Join(file.Sync(), unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED), file.Close())
	})
}

// readFromDisks returns the bytes that the machine has read from its disks. They show whether the cache was cold.
func readFromDisks() (int64, error) {
	text, err := os.ReadFile("/proc/vmstat")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), "\npgpgin ")
	var kib int64
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		return 0, fmt.Errorf("reading pgpgin in /proc/vmstat: %w", err)
	}
	return kib << 10, nil
}
