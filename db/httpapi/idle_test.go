package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// A session is kept for the next request for one to two minutes. Then nothing remains of its client.
func TestIdleSessionsExpire(t *testing.T) {
	whole.Start(t, whole.Options{Nodes: 1}, func(c *whole.Cluster) {
		t, n := c.T, c.Node(1)
		api, err := httpapi.New(n.DB(), httpapi.Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer api.Close()
		for _, user := range []string{"early", "late"} {
			rows, err := n.Control("user", "add", user)
			if err != nil {
				t.Fatal(err)
			}
			r, w := httptest.NewRequest("POST", "http://localhost/db/query", nil), httptest.NewRecorder()
			with(rows[0][0].(string), `["select 1"]`)(r)
			if api.ServeHTTP(w, r); w.Code != http.StatusOK {
				t.Fatal(w.Code, w.Body)
			}
			time.Sleep(20 * time.Second)
		}
		for _, want := range []int{2, 1, 0} {
			if sessions, clients := api.IdleSessions(); sessions != want || clients != want {
				t.Errorf("%d idle sessions of %d clients, want %d", sessions, clients, want)
			}
			time.Sleep(time.Minute)
		}
	})
}
