package orms

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// createDocuments also creates the accounts, for which some adapters prepare a statement.
const createDocuments = `CREATE TABLE documents(id INTEGER PRIMARY KEY, label TEXT, body TEXT, data BLOB);
	CREATE TABLE accounts(id INTEGER PRIMARY KEY, balance INTEGER)`

func sameContent(a, b document) bool {
	return a.Label == b.Label && a.Body == b.Body && bytes.Equal(a.Data, b.Data)
}

// TestValues proves that a result of 1 MB, values of 1 MB, a blob that is read and written back, and a number in a text
// column arrive whole.
func TestValues(t *testing.T) {
	var allBytes []byte
	for b := range 256 {
		allBytes = append(allBytes, byte(b))
	}
	var many []document
	for i := range 10_000 {
		many = append(many, document{Label: 1, Body: fmt.Sprintf("%0100d", i), Data: []byte{0}})
	}
	large := document{Label: 8001, Body: strings.Repeat("Zürich 東", 100_000), Data: bytes.Repeat(allBytes, 4096)}

	c := startCluster(t)
	for name, open := range libraries {
		t.Run(name, func(t *testing.T) {
			c.compare(t, func(s *site) {
				other := s.observer()
				s.check(errorOf(other.Exec(createDocuments + `;
					WITH n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT 10000)
					INSERT INTO documents SELECT NULL, 1, printf('%0100d', i), x'00' FROM n`)))
				library := open(s)
				find := func(label int, want ...document) []document {
					got, err := library.documents(label)
					s.check(err)
					if !slices.EqualFunc(got, want, sameContent) {
						s.Fatalf("with %s, the %d rows with label %d differ from the %d stored ones",
							s.driver, len(got), label, len(want))
					}
					return got
				}
				find(1, many...)
				s.check(library.store(large))
				read := find(large.Label, large)[0]
				s.check(library.store(document{Label: read.Label, Body: read.Body, Data: read.Data}))
				find(large.Label, large, large)

				var whole int
				const count = "SELECT count(*) FROM documents WHERE label = '8001' AND body = ? AND data = ?"
				s.check(other.QueryRow(count, large.Body, large.Data).Scan(&whole))
				if whole != 2 {
					s.Errorf("with %s, %d of 2 rows are stored as they were written", s.driver, whole)
				}
			})
		})
	}
}

// inserter is a program that inserts numbered rows without a unique key, and repeats none after an error.
type inserter struct {
	*site
	client
	name         string
	successes    atomic.Int64
	acknowledged []string
}

func (w *inserter) run(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		body := strconv.Itoa(i)
		if err := w.store(document{Label: 1, Body: body, Data: []byte{0}}); err != nil {
			w.Logf("%s: insert %d: %v", w.name, i, err)
			continue
		}
		w.acknowledged = append(w.acknowledged, body)
		w.successes.Add(1)
	}
}

// awaitProgress waits until further inserts have succeeded.
func (w *inserter) awaitProgress() {
	want := w.successes.Load() + 10
	launch.Await(w.T, "inserts of "+w.name, func() error {
		if got := w.successes.Load(); got < want {
			return fmt.Errorf("%d of %d have succeeded", got, want)
		}
		return nil
	})
}

func (w *inserter) checkRows() {
	rows, err := w.documents(1)
	w.check(err)
	stored := map[string]bool{}
	for _, row := range rows {
		if stored[row.Body] {
			w.Errorf("%s: insert %s is stored twice", w.name, row.Body)
		}
		stored[row.Body] = true
	}
	for _, body := range w.acknowledged {
		if !stored[body] {
			w.Errorf("%s: the acknowledged insert %s is lost", w.name, body)
		}
	}
}

// TestInsertsUnderFire proves that no insert is stored twice and no acknowledged one is lost while leaders are killed.
func TestInsertsUnderFire(t *testing.T) {
	c := startCluster(t)
	var inserters []*inserter
	for name, open := range libraries {
		s := c.newSite(t)
		s.check(errorOf(s.observer().Exec(createDocuments)))
		inserters = append(inserters, &inserter{site: s, client: open(s), name: name})
	}

	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	for _, w := range inserters {
		running.Go(func() { w.run(ctx) })
	}
	awaitProgress := func() {
		for _, w := range inserters {
			w.awaitProgress()
		}
	}
	awaitProgress()
	for range 3 {
		leader := c.leader(t)
		leader.Kill()
		awaitProgress()
		c.restart(t, leader)
	}
	stop()
	running.Wait()
	for _, w := range inserters {
		w.checkRows()
	}
}
