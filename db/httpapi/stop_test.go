package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// A node waits only for clients that still poll it, and serves new transactions meanwhile.
func TestWithdraw(t *testing.T) {
	const s = time.Second
	whole.Start(t, whole.Options{Nodes: 1}, func(c *whole.Cluster) {
		token := addUser(c, "shop")
		for _, test := range []struct {
			path   string
			pauses []time.Duration // after each check
			want   time.Duration
		}{
			{"/readyz", nil, 0},
			{"/readyz", []time.Duration{0}, 0},
			{"/readyz", []time.Duration{s, s, s / 2}, 4 * s},
			{"/readyz", []time.Duration{2 * s, s / 10, 0}, 7 * s},
			{"/readyz", []time.Duration{10 * s, 9 * s}, 15 * s},
			{"/readyz", []time.Duration{s, s, 5 * s}, 0},
			{"/readyz", []time.Duration{time.Minute, 0}, 0},
			{"/readyz?once", []time.Duration{s, s}, 0},
			{"/healthz", []time.Duration{s, s}, 0},
		} {
			api, err := httpapi.New(c.Node(1).DB(), httpapi.Options{})
			if err != nil {
				c.Fatal(err)
			}
			check := func(path string, want int) {
				w := httptest.NewRecorder()
				if api.ServeHTTP(w, httptest.NewRequest("GET", "http://localhost"+path, nil)); w.Code != want {
					c.Errorf("%s has status %d, want %d", path, w.Code, want)
				}
			}
			for _, pause := range test.pauses {
				check(test.path, http.StatusOK)
				time.Sleep(pause)
			}
			began := time.Now()
			if api.Withdraw(c.Context()); time.Since(began).Round(s) != test.want {
				c.Errorf("%+v: waited for %v", test, time.Since(began))
			}
			check("/readyz", http.StatusServiceUnavailable)
			check("/readyz?stopping=404", http.StatusNotFound)
			(&application{t: c.T, api: api, token: token}).must("begin", "commit")
			api.Close()
		}
	})
}
