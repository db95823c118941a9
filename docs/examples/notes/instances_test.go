package notes_test

import (
	"database/sql"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/docs/examples/notes"
	"github.com/rsqld/rsqld/testcluster"
)

// TestInstances starts three instances together, and kills the leader while they store notes. The second migration
// adds a column, so an instance that repeats it cannot start. Each note is read and sent again at another instance.
func TestInstances(t *testing.T) {
	const instances, notesOfEach = 3, 10
	config := testcluster.Config{Nodes: instances, Dir: t.TempDir(), ElectionTimeout: 2 * time.Second}
	cluster, err := testcluster.Start(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()

	var handlers [instances]http.Handler
	together(t, instances, func(i int) error {
		connector, err := driver.NewConnector(driver.Config{
			Addresses:  []string{cluster.Address(i + 1), cluster.Address((i+1)%instances + 1)},
			Credential: cluster.Credential(),
		})
		if err != nil {
			return err
		}
		pool := sql.OpenDB(connector)
		t.Cleanup(func() { pool.Close() })
		handlers[i], err = notes.NewHandler(t.Context(), pool)
		return err
	})

	leader, err := cluster.Leader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	kill := sync.OnceValue(func() error { return cluster.Kill(leader) })
	together(t, instances, func(i int) error {
		for n := range notesOfEach {
			if n == notesOfEach/2 {
				if err := kill(); err != nil {
					return err
				}
			}
			text, other := fmt.Sprintf("note %d of %d", n, i), handlers[(i+1)%instances]
			stored := call(t, handlers[i], http.MethodPost, text)
			if list := call(t, other, http.MethodGet, ""); !strings.Contains(list, stored) {
				return fmt.Errorf("another instance misses %s in %s", stored, list)
			}
			if again := call(t, other, http.MethodPost, text); again != stored {
				return fmt.Errorf("the retry of %s returns %s", stored, again)
			}
		}
		return nil
	})
	if list := call(t, handlers[0], http.MethodGet, ""); strings.Count(list, "note ") != instances*notesOfEach {
		t.Errorf("got %s, want %d notes", list, instances*notesOfEach)
	}
}

// together runs f for n instances at once, and ends the test if one fails.
func together(t *testing.T, n int, f func(instance int) error) {
	t.Helper()
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() {
			if err := f(i); err != nil {
				t.Errorf("instance %d: %v", i, err)
			}
		})
	}
	running.Wait()
	if t.Failed() {
		t.FailNow()
	}
}

// call sends a request whose text is also its key, and returns the body of the response.
func call(t *testing.T, handler http.Handler, method, text string) string {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), method, "/notes", strings.NewReader(text))
	r.Header.Set("Idempotency-Key", text)
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, r)
	if response.Code >= http.StatusMultipleChoices {
		t.Errorf("%s %q: status %d: %s", method, text, response.Code, response.Body)
	}
	return strings.TrimSpace(response.Body.String())
}
