package whole

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/httpapi"
)

// An HTTP client learns that a recovery has lost its write, although the sessions of the API have seen the new history.
// It then continues with the index of that answer.
func TestRecoveryTellsHTTPClients(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		survivor, lost := c.loseMajority("default")
		survivor.recoverAlone()
		survivor.Start()
		c.awaitReady()
		later := c.AddNode()
		later.Start()
		c.awaitReady()
		added, err := collect(c.Admin().conn.Control(c.Context(), "user", "add", "shop", "role=write"))
		c.must(err)
		token := fmt.Sprint(added[0].rows[0][0])
		const read, write = "select * from jumped", "insert into jumped values('new')"
		hasFailed := func(body string) bool {
			return !strings.Contains(body, `"results"`) || strings.Contains(body, `"code"`)
		}
		for _, n := range []*Node{survivor, later} {
			api, err := httpapi.New(n.db, httpapi.Options{})
			c.must(err)
			// send executes all statements, also after one has failed.
			send := func(index string, statements []string) (next, body string) {
				var requests strings.Builder
				for _, sql := range statements {
					fmt.Fprintf(&requests, `{"type":"execute","stmt":{"sql":%q}},`, sql)
				}
				pipeline := `{"requests":[` + requests.String() + `{"type":"close"}]}`
				r := httptest.NewRequest(http.MethodPost, "http://localhost/v3/pipeline", strings.NewReader(pipeline))
				r.Header.Set("Authorization", "Bearer "+token)
				r.Header.Set("Content-Type", "application/json")
				r.Header.Set("X-Rsqld-Index", index)
				w := httptest.NewRecorder()
				api.ServeHTTP(w, r)
				return w.Header().Get("X-Rsqld-Index"), w.Body.String()
			}
			for _, statements := range [][]string{
				{read}, {write}, {"begin", read, "commit"}, {"begin", write, "commit"}, {read, write},
				{"begin immediate", write, "commit"}, {"begin immediate", write, write, "rollback"},
				{"begin transaction readonly", read, "commit"}, {"pragma foreign_keys=on", read},
			} {
				if _, body := send("1", statements); hasFailed(body) {
					c.Errorf("%q at %v after a kept index: %s", statements, n, body)
				}
				next, body := send(fmt.Sprint(lost), statements)
				if !strings.Contains(body, `"GONE"`) {
					c.Errorf("%q at %v after the lost index: %s", statements, n, body)
				}
				if _, body := send(next, statements); hasFailed(body) {
					c.Errorf("%q at %v after the index %s of the error: %s", statements, n, next, body)
				}
			}
			api.Close()
		}
		// Each node has accepted four writes twice, and none with the lost index.
		rows, err := survivor.Query("", "select count(*) from jumped where a = 'new'")
		if fmt.Sprint(rows) != "[[16]]" || err != nil {
			c.Errorf("the accepted writes are %v, %v", rows, err)
		}
	})
}
