package whole

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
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

// No response replaces a lost index before a node has reported the loss. After a kept index, each response has that of
// its write, at all levels.
func TestResponsesHideNoLostIndex(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		survivor, lost := c.loseMajority("default")
		survivor.recoverAlone()
		survivor.Start()
		c.awaitReady()
		added, err := collect(c.Admin().conn.Control(c.Context(), "user", "add", "shop", "role=write"))
		c.must(err)
		api, err := httpapi.New(survivor.db, httpapi.Options{})
		c.must(err)
		defer api.Close()
		// converse sends each statement in a request of its own, on one stream, with the index of the last response.
		converse := func(path, level string, index uint64, statements ...string) (last uint64, isTold bool) {
			var stream struct{ Baton string }
			for _, sql := range statements {
				form := `{"baton":%q,"requests":[{"type":"execute","stmt":{"sql":%q}}]}`
				if path == "cursor" {
					form = `{"baton":%q,"batch":{"steps":[{"stmt":{"sql":%q}}]}}`
				}
				body := strings.NewReader(fmt.Sprintf(form, stream.Baton, sql))
				r := httptest.NewRequest(http.MethodPost, "http://localhost/v3/"+path, body)
				r.Header.Set("Authorization", fmt.Sprint("Bearer ", added[0].rows[0][0]))
				r.Header.Set("Content-Type", "application/json")
				r.Header.Set("X-Rsqld-Index", fmt.Sprint(index))
				r.Header.Set("X-Rsqld-Level", level)
				w := httptest.NewRecorder()
				api.ServeHTTP(w, r)
				index, err = strconv.ParseUint(w.Header().Get("X-Rsqld-Index"), 10, 64)
				c.must(err)
				answer := w.Body.String()
				isTold = isTold || strings.Contains(answer, `"GONE"`)
				for _, inBody := range indexInBody.FindAllStringSubmatch(answer, -1) {
					if inBody[1] != fmt.Sprint(index) {
						c.Errorf("%q at %s: the header has the index %d, and the body %s", sql, level, index, inBody[1])
					}
				}
				c.must(json.NewDecoder(w.Body).Decode(&stream))
			}
			return index, isTold
		}
		const read, write = "select * from jumped", "insert into jumped values('new')"
		converse("pipeline", "", 0, read) // the sessions of the API have now seen the new history
		for _, path := range []string{"pipeline", "cursor"} {
			for _, level := range []string{"", "local", "linearizable", "strong"} {
				for _, statements := range [][]string{
					{"begin", "rollback"}, {"begin", "commit"}, {"savepoint s", "release s"}, {"pragma foreign_keys=on"},
					{"pragma foreign_keys"}, {"select 1"}, {"no sql"}, {read}, {write}, {"begin", read, "commit"},
					{"begin", write, "commit"}, {"begin immediate", write, "commit"},
				} {
					next, isTold := converse(path, level, uint64(lost), statements...)
					if _, isToldLater := converse(path, "", next, read); isTold == isToldLater {
						c.Errorf("%q by %s at %q: told of the loss: %t, and later: %t", statements, path, level, isTold,
							isToldLater)
					}
					before := uint64(survivor.db.Status().Raft.Commit)
					next, isTold = converse(path, level, 1, statements...)
					sees := slices.Contains(statements, read) && level != "local"
					if isTold || slices.Contains(statements, write) && next <= before || sees && next == 1 {
						c.Errorf("%q by %s at %q after a kept index: the index %d after %d, told of a loss: %t",
							statements, path, level, next, before, isTold)
					}
				}
			}
		}
	})
}

var indexInBody = regexp.MustCompile(`"replication_index":"?(\d+)`)
