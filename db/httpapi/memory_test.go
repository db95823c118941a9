package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport"
)

// The large bodies and answers of a user have limited memory. Small ones are not counted.
func TestMemory(t *testing.T) {
	s := serve(t, db.Config{Limits: transport.Limits{UserBytes: 1 << 20, UserBytesWait: 10 * time.Millisecond}}, httpapi.Options{})
	received, end := make(chan struct{}), make(chan struct{})
	s.api.RequireUser("/first", func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		close(received)
		<-end
	})
	s.api.RequireUser("/next", func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
	})
	token := s.control("user", "add", "shop")
	post := func(path, body string, length int) string {
		answer, text := s.send("POST", path, func(r *http.Request) {
			bearer(token)(r)
			r.Header.Set("Content-Type", "application/json")
			r.Body, r.ContentLength = io.NopCloser(strings.NewReader(body)), int64(length)
		})
		return fmt.Sprint(answer.StatusCode, " ", text)
	}
	large := strings.Repeat(" ", 600_000)
	first := make(chan string)
	go func() { first <- post("/first", large, len(large)) }()
	<-received
	const tooMuch = "too much memory"
	selects := fmt.Sprintf(`{"requests":[{"type":"execute","stmt":{"sql":"select hex(zeroblob(%d))"}}]}`, len(large))
	for what, got := range map[string]string{
		"429 a body":             post("/next", large, len(large)),
		"400 one without a size": post("/next", large, -1),
		"200 an answer":          post("/v2/pipeline", selects, len(selects)),
	} {
		if !strings.HasPrefix(got, what[:4]) || !strings.Contains(got, tooMuch) {
			t.Errorf("%s: %.300s", what, got)
		}
	}
	if got := post("/next", "{}", 2); got != "200 " {
		t.Errorf("a small body: %s", got)
	}
	close(end)
	if got := <-first; got != "200 " {
		t.Errorf("the first request: %s", got)
	}
	if got := post("/next", large, len(large)); got != "200 " {
		t.Errorf("a body after the first request has ended: %s", got)
	}
}

// The holder of the lock sends and receives large values while the writers that wait for it have all the memory.
func TestHolderHasMemory(t *testing.T) {
	o := whole.Options{Nodes: 1, Configure: func(_ int, c *db.Config) { c.Limits.UserBytes = 1 << 20 }}
	atNodeAndProxy(t, o, func(c *whole.Cluster, a *application) {
		insert := func(a *application, bytes int) {
			const request = `{"type":"execute","stmt":{"sql":"insert into t select 1 where ? is null",
				"args":[{"type":"text","value":%q}]}}`
			if code := a.request(fmt.Sprintf(request, strings.Repeat("x", bytes))); code != "" {
				c.Errorf("an insert of %d bytes: %s", bytes, code)
			}
		}
		a.must("begin", "insert into t values(1)")
		var waiters sync.WaitGroup
		for range 20 { // the proxy has room for 18
			waiters.Go(func() {
				waiter := a.another()
				waiter.must("begin")
				insert(waiter, 500_000)
				waiter.must("rollback")
			})
		}
		time.Sleep(time.Second)
		insert(a, 600_000)
		a.must("select hex(zeroblob(300000))", "commit")
		waiters.Wait()
		expectStored(c, 1)
	})
}

// Bodies that fit into the limit together do not wait for each other.
func TestBodyCountsItsSize(t *testing.T) {
	s := serve(t, db.Config{Limits: transport.Limits{UserBytes: 1 << 20}}, httpapi.Options{})
	token, body := s.control("user", "add", "shop"), strings.Repeat(" ", 70_000)
	s.api.RequireUser("/nest/", func(w http.ResponseWriter, r *http.Request) {
		if path := r.URL.Path; strings.Count(path, "x") < 12 {
			answer, _ := s.send("POST", path+"x", with(token, body, "Content-Type", "application/json"))
			w.WriteHeader(answer.StatusCode)
		}
	})
	s.expect("POST", "/nest/", with(token, body, "Content-Type", "application/json"), http.StatusOK, "")
}

// Texts of unknown size that do not fit into the limit together take turns, instead of each getting a part.
func TestGrowingTextsTakeTurns(t *testing.T) {
	o := whole.Options{Nodes: 1, Configure: func(_ int, c *db.Config) { c.Limits.UserBytes = 2 << 20 }}
	atNodeAndProxy(t, o, func(c *whole.Cluster, a *application) {
		var clients sync.WaitGroup
		for range 30 {
			body, upload := io.Pipe()
			clients.Go(func() {
				defer upload.Close()
				for _, part := range append(slices.Repeat([]string{strings.Repeat(" ", 1e5)}, 8), `{"requests":[]}`) {
					if _, err := io.WriteString(upload, part); err != nil {
						return // the request was refused
					}
					time.Sleep(time.Millisecond)
				}
			})
			clients.Go(func() {
				defer body.Close()
				w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "http://localhost/v2/pipeline", body)
				bearer(a.token)(r)
				if a.api.ServeHTTP(w, r); w.Code != http.StatusOK {
					c.Errorf("%d %s", w.Code, w.Body)
				}
			})
		}
		clients.Wait()
	})
}
