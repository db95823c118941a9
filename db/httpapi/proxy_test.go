package httpapi_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// application is a libSQL client with one stream, which like Knex survives no status but 200.
type application struct {
	t             *testing.T
	api           *httpapi.API
	token, stream string
}

func (a *application) send(method, path, body string, headers ...string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, "http://localhost"+path, nil), httptest.NewRecorder()
	with(a.token, body, headers...)(r)
	a.api.ServeHTTP(w, r)
	return w
}

// request sends a request of a pipeline, and returns the code of its error.
func (a *application) request(request string) (code string) {
	w := a.send("POST", "/v3/pipeline", fmt.Sprintf(`{"baton":%q,"requests":[%s]}`, a.stream, request))
	var answer struct {
		Baton   string
		Results []struct{ Error struct{ Code string } }
	}
	if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil || w.Code != http.StatusOK || answer.Baton == "" {
		a.t.Errorf("%.200s: %d %s", request, w.Code, w.Body)
		return "refused"
	}
	a.stream = answer.Baton
	return answer.Results[0].Error.Code
}

// try sends statements up to the first error, and returns its code.
func (a *application) try(statements ...string) (code string) {
	for i := 0; i < len(statements) && code == ""; i++ {
		code = a.request(fmt.Sprintf(`{"type":"execute","stmt":{"sql":%q}}`, statements[i]))
	}
	return code
}

func (a *application) fails(want string, statements ...string) {
	a.t.Helper()
	if code := a.try(statements...); code != want {
		a.t.Errorf("%.80q: got the code %q, want %q", statements, code, want)
	}
}

func (a *application) must(statements ...string) {
	a.t.Helper()
	a.fails("", statements...)
}

func addUser(c *whole.Cluster, name string) (token string) {
	rows, err := c.Leader().Control("user", "add", name)
	if err != nil {
		c.Fatal(err)
	}
	return rows[0][0].(string)
}

func newProxy(t *testing.T, address string, o httpapi.ProxyOptions) *httpapi.API {
	o.Memory = 96 << 20
	api, err := httpapi.NewProxy(driver.Config{Addresses: []string{address}}, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { api.Close() })
	return api
}

// simulatedProxy returns a proxy that knows only the present leader.
func simulatedProxy(c *whole.Cluster) *httpapi.API {
	api := newProxy(c.T, c.Leader().Address(), httpapi.ProxyOptions{})
	api.Simulate(c.Connector, c.HTTPTransport())
	return api
}

func withProxy(t *testing.T, test func(*whole.Cluster, *application)) {
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		a := &application{t: c.T, api: simulatedProxy(c), token: addUser(c, "shop")}
		a.must("create table t(a)")
		test(c, a)
	})
}

func expectStored(c *whole.Cluster, want ...int64) {
	c.Helper()
	rows, err := c.Leader().Query(driver.LevelLinearizable, "select a from t order by a")
	var got []int64
	for _, row := range rows {
		got = append(got, row[0].(int64))
	}
	if slices.Sort(want); err != nil || !slices.Equal(got, want) {
		c.Errorf("the table has %v, want %v: %v", got, want, err)
	}
}

// While leaders are killed or stopped, one writer gets no error. Of several, exactly the acknowledged rows are stored.
func TestProxyFailover(t *testing.T) {
	for _, writers := range []int{1, 4} {
		withProxy(t, func(c *whole.Cluster, first *application) {
			var isOver atomic.Bool
			var last atomic.Int64
			var running sync.WaitGroup
			acknowledged := make([][]int64, writers)
			for i := range writers {
				a := *first
				running.Go(func() {
					for !isOver.Load() {
						n := last.Add(1)
						insert := fmt.Sprintf("insert into t values(%d)", n)
						switch code := a.try([][]string{
							{insert}, {"begin", "select count(*) from t", insert, "commit"},
							{"begin immediate", insert, "commit"}, {"savepoint s", insert, "release s"},
						}[n%4]...); {
						case code == "":
							acknowledged[i] = append(acknowledged[i], n)
						case writers == 1, code == "OUTCOME_UNKNOWN":
							c.Errorf("write %d: %s", n, code)
						default:
							a.try("rollback") // it fails if the transaction has ended
						}
					}
				})
			}
			random := rand.New(rand.NewPCG(1, 1))
			for i := range 8 {
				for before := last.Load(); last.Load() < before+8; {
					time.Sleep(time.Duration(random.Int64N(int64(50 * time.Millisecond))))
				}
				leader := c.Leader()
				[]func(){leader.Kill, leader.Kill, leader.Stop}[i%3]()
				leader.Start()
			}
			isOver.Store(true)
			running.Wait()
			expectStored(c, slices.Concat(acknowledged...)...)
		})
	}
}

// A transaction that was repeated has another commit. A proxy that has not seen it must not deny it.
func TestProxyRepeatedCommit(t *testing.T) {
	withProxy(t, func(c *whole.Cluster, a *application) {
		a.must("begin", "insert into t values(1)")
		c.Leader().Kill()
		if code := a.request(`{"type":"describe","sql":"select a from t"}`); code != "" {
			c.Errorf("describe after the failover: %s", code)
		}
		soon, late, restarted := *a, *a, *a
		a.must("commit")
		soon.must("commit")
		restarted.api = simulatedProxy(c)
		restarted.fails("OUTCOME_UNKNOWN", "commit")
		time.Sleep(3 * time.Minute) // all sessions end, and the only given node is down
		late.fails("OUTCOME_UNKNOWN", "commit")
		late.must("insert into t values(2)")
		expectStored(c, 1, 2)
	})
}

// The rows of EXPLAIN differ between nodes, which must not prevent a replay.
func TestProxyRepeatsExplain(t *testing.T) {
	withProxy(t, func(c *whole.Cluster, a *application) {
		a.must("begin", "create table undone(a)", "rollback")
		a.must("begin", "explain select * from json_each('1')", "insert into t values(1)")
		c.Leader().Kill()
		a.must("commit")
		expectStored(c, 1)
	})
}

// A transaction whose requests exceed the memory is not repeated, and leaves the memory to the next one.
func TestProxyLargeTransaction(t *testing.T) {
	withProxy(t, func(c *whole.Cluster, a *application) {
		large := `{"type":"execute","stmt":{"sql":"insert into t values(1)"}}` + strings.Repeat(" ", 4<<20)
		for _, test := range []struct {
			requests int
			code     string
		}{{1, ""}, {2, "NO_QUORUM"}, {1, ""}} {
			a.must("begin")
			for range test.requests {
				if code := a.request(large); code != "" {
					c.Fatal(code)
				}
			}
			leader := c.Leader()
			leader.Kill()
			a.fails(test.code, "commit")
			leader.Start()
		}
		expectStored(c, 1, 1)
	})
}

func TestProxyOutage(t *testing.T) {
	withProxy(t, func(c *whole.Cluster, a *application) {
		ready := func(want int) {
			if w := a.send("GET", "/readyz", ""); w.Code != want {
				c.Errorf("/readyz: %d %s", w.Code, w.Body)
			}
		}
		ready(http.StatusOK)
		a.must("begin", "insert into t values(1)")
		for _, n := range c.Nodes() {
			n.Kill()
		}
		// The open transaction keeps the index that the proxy has seen.
		unchecked := a.send("POST", "/v3/pipeline", pipelineOf("", "pragma foreign_keys=on"), "X-Rsqld-Index", "1")
		if index := unchecked.Header().Get("X-Rsqld-Index"); index != "1" {
			c.Errorf("the proxy answers with the index %s, although no node has checked that of the request", index)
		}
		a.fails("NO_QUORUM", "insert into t values(2)")
		a.must("rollback")
		time.Sleep(3 * time.Minute)
		ready(http.StatusServiceUnavailable)
		a.fails("NO_QUORUM", "insert into t values(3)")
		for _, path := range []string{"/db/execute", "/db/request?level=auto", "/db/execute?transaction&redirect"} {
			w := a.send("POST", path, `["insert into t values(4)"]`)
			if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), `"results":[{"error":`) {
				c.Errorf("%s: %d %s", path, w.Code, w.Body)
			}
		}
		fresh := &application{t: c.T, api: a.api, token: a.token}
		fresh.fails("NO_QUORUM", "pragma foreign_keys=off")
		fresh.must("PRAGMA foreign_keys = ON;")
		for _, n := range c.Nodes() {
			n.Start()
		}
		a.must("begin", "insert into t values(5)", "commit")
		if _, err := c.Leader().Control("set", "sql.foreign_keys=off"); err != nil {
			c.Fatal(err)
		}
		fresh.must("create table tree(id integer primary key, parent references tree)")
		fresh.fails("SQLITE_CONSTRAINT", "insert into tree values(1, 2)")
		ready(http.StatusOK)
		expectStored(c, 5)
	})
}

// If an outage ends in the middle of a pipeline, the rest of a transaction that could not begin is not executed.
func TestProxyOutageAtBegin(t *testing.T) {
	for begin, end := range map[string]string{"begin": "commit", "savepoint s": "release s"} {
		withProxy(t, func(c *whole.Cluster, a *application) {
			a.request(`{"type":"store_sql","sql_id":1,"sql":"select 1"}`) // the stream stays open
			for _, n := range c.Nodes() {
				n.Kill()
			}
			a.fails("NO_QUORUM", "select * from t")
			began := time.Now()
			a.fails("NO_QUORUM", begin)
			untilFailure := time.Since(began) // with the attempts to connect
			var requests []string
			for _, sql := range []string{begin, "insert into t values(1)", "insert into t values(2)", end} {
				requests = append(requests, fmt.Sprintf(`{"type":"execute","stmt":{"sql":%q}}`, sql))
			}
			var running sync.WaitGroup
			running.Go(func() {
				if code := a.request(strings.Join(requests, ",")); code != "NO_QUORUM" {
					c.Errorf("%s has the code %q", begin, code)
				}
				a.must("insert into t values(3)")
			})
			time.Sleep(untilFailure + driver.DefaultBusyTimeout/2)
			for _, n := range c.Nodes() {
				n.Start()
			}
			running.Wait()
			expectStored(c, 3)
		})
	}
}

// proxyOf returns a service whose requests go to a proxy in front of the node.
func proxyOf(s *service, o httpapi.ProxyOptions) *service {
	p := *s
	p.url = "http://" + listen(s.T, newProxy(s.T, s.node.Address(), o), httpapi.ServerConfig{})
	return &p
}

// Rights and limits give the same status at a proxy as at its node.
func TestProxyRefusals(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	s.control("database", "create", "other")
	writer, reader := s.control("user", "add", "w"), s.control("user", "add", "r", "role=read")
	bound, revoked := s.control("user", "add", "b", "database=other"), s.control("user", "add", "x")
	s.control("user", "remove", "x")
	foreign := serve(t, db.Config{}, httpapi.Options{}).control("user", "add", "w")
	p := proxyOf(s, httpapi.ProxyOptions{})
	s.write(writer, "default", "create table t(a)")
	const insert = `["insert into t values(1)"]`
	for i, test := range []struct {
		path   string
		edit   func(*http.Request)
		status int
		part   string
	}{
		{"/db/execute", with(writer, insert), 200, "rows_affected"},
		{"/db/execute", nil, 401, "token"},
		{"/db/execute", with(revoked, insert), 401, ""},
		{"/db/execute", with(foreign, insert), 401, ""},
		{"/db/execute?transaction", with(reader, insert), 403, ""},
		{"/db/execute", with(bound, insert), 200, "no such table"},
		{"/db/execute", with(bound, insert, "X-Namespace", "default"), 403, ""},
		{"/db/execute", with(writer, insert, "X-Namespace", "none"), 404, ""},
		{"/db/execute", with(writer, insert, "Origin", "https://example.com"), 403, "web page"},
		{"/db/execute", func(r *http.Request) { r.Host = "example.com" }, 421, "not a name"},
		{"/db/execute?transaction", with(writer, `[`+strings.Repeat(`"select 1",`, 10_000)+`"select 1"]`),
			413, "max_statements"},
		{"/v2/pipeline", with(writer, "["+strings.Repeat(",", 3<<20)), 413, "http_values"},
		{"/db/query", with(writer, `["select zeroblob(7000000), 'a' union all select zeroblob(7000000), 'z'"]`),
			200, `"z"`},
	} {
		for name, at := range map[string]*service{"node": s, "proxy": p} {
			answer, body := at.send("POST", test.path, test.edit)
			if answer.StatusCode != test.status || !strings.Contains(body, test.part) {
				t.Errorf("request %d at the %s: %s: %.300s", i, name, answer.Status, body)
			}
		}
	}
	for _, path := range []string{"/", "/metrics", "/db/backup", "/v1/user", "/debug/pprof/", "/nodes"} {
		p.expect("GET", path, bearer(writer), http.StatusNotFound, "to a node")
	}
	stream := p.want(200, "")(p.pipeline(writer, "", "begin"))
	p.want(404, "STREAM_NOT_FOUND")(p.pipeline(reader, stream, "select 1"))
	p.want(200, `"ok"`)(p.pipeline(writer, stream, "rollback"))

	fields := strings.Split(writer, "_")
	short := func(r *http.Request) { r.SetBasicAuth("w", fields[3]) }
	proxyOf(s, httpapi.ProxyOptions{}).expect("GET", "/db/query?q=select+7", short, 401, "--fingerprint")
	proxyOf(s, httpapi.ProxyOptions{Fingerprint: foreign}).
		expect("GET", "/db/query?q=select+7", short, 401, "--fingerprint")
	for _, given := range []string{fields[2], fields[2] + " \r", reader} {
		proxyOf(s, httpapi.ProxyOptions{Fingerprint: given}).expect("GET", "/db/query?q=select+7", short, 200, "[[7]]")
	}
}
