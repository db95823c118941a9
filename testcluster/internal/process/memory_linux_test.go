package process

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

const (
	// cappedMemory is the --memory of a node, and cappedPeak the memory in MiB that no client may make it exceed.
	cappedMemory, cappedPeak = "256MB", 512
	// refusalTime is the processor time in which a node refuses a request. It applies only in `make soak`.
	refusalTime = time.Second
	// zeros is a text whose JSON has six times its size.
	zeros = "cast(zeroblob(%d) as text)"
)

// capped is a node with little memory.
type capped struct {
	*Process
	token string
}

func startCapped(t *testing.T, memory string) capped {
	p := New(t, "n1", "--memory", memory, "--http", "127.0.0.1:0", "--set", "changes.keep=1h").Start()
	p.expectHTTP("/healthz", "", http.StatusOK, "")
	p.Exec("create table t(n, a)")
	return capped{p, p.NewUser("admin2", "admin")}
}

// measure checks the memory of the node during a function, and the processor time of a refusal.
func (c capped) measure(t *testing.T, what string, refused bool, do func()) {
	t.Helper()
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", c.run.PID()), []byte("5"), 0); err != nil { // resets the peak
		t.Fatal(err)
	}
	before, began := CPU(t, c.Process), time.Now()
	do()
	if c.isDown() {
		t.Fatalf("%s: the node has ended", what)
	}
	took, peak := CPU(t, c.Process)-before, Memory(t, c.Process, "VmHWM")>>10
	t.Logf("%4d MiB, %6v of the processor in %6v: %s", peak, took, time.Since(began).Round(10*time.Millisecond), what)
	if peak > cappedPeak || soaking && refused && took > refusalTime {
		t.Errorf("%s: the node used %d MiB and %v", what, peak, took)
	}
}

// open sends a POST request, or a GET request if the body is empty.
func (c capped) open(ctx context.Context, path, body string) (*http.Response, error) {
	url, err := c.URL()
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, map[bool]string{true: "GET", false: "POST"}[body == ""], url+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if r.Header.Set("Authorization", "Bearer "+c.token); len(body) > 32<<20 {
		r.Header.Set("Expect", "100-continue") // the answer does not race with the body
	}
	return http.DefaultClient.Do(r)
}

// send returns the status and the end of an answer, or the error.
func (c capped) send(ctx context.Context, path, body string) string {
	answer, err := c.open(ctx, path, body)
	if err != nil {
		return err.Error()
	}
	defer answer.Body.Close()
	var end lastBytes
	_, err = io.Copy(&end, answer.Body)
	return fmt.Sprint(answer.Status, " ", string(end), " ", err)
}

// lastBytes keeps the end of what is written to it.
type lastBytes []byte

func (l *lastBytes) Write(p []byte) (int, error) {
	const kept = 600
	*l = append(*l, p[max(0, len(p)-kept):]...)
	*l = (*l)[max(0, len(*l)-kept):]
	return len(p), nil
}

// list returns a number of elements with commas between them.
func list(element string, n int) string { return strings.Repeat(element+",", n-1) + element }

// numbered returns a text n times, each with its own number, so that no cache of statements helps.
func numbered(format string, n int) string {
	var all []byte
	for i := range n {
		all = fmt.Appendf(all, format, i)
	}
	return string(all)
}

// expanding is a request that needs much more memory than its size. If want begins with "limit" or "--", it is refused.
type expanding struct{ path, body, want string }

func (e expanding) refused() bool {
	return strings.HasPrefix(e.want, "limit") || strings.HasPrefix(e.want, "--")
}

func libsqlExpanding() []expanding {
	pipeline := func(requests, want string) expanding {
		return expanding{"/v3/pipeline", `{"requests":[` + requests + `,{"type":"close"}]}`, want}
	}
	stmt := func(sql string) string { return `{"stmt":{"sql":"` + sql + `"}}` }
	batch := func(steps string) string { return `{"batch":{"steps":[` + steps + `]}}` }
	sequence := func(sql string) string { return `{"type":"sequence","sql":"` + sql + `"}` }
	stored := func(sql, request string, n int) string {
		return `{"type":"store_sql","sql_id":1,"sql":"` + sql + `"},` + list(request, n)
	}
	const execute = `{"type":"execute","stmt":{"sql_id":1}}`
	large := "select " + fmt.Sprintf(zeros, 15_000_000)
	return []expanding{
		pipeline(sequence(strings.Repeat("a;", 200_000)), "syntax error"),
		pipeline(sequence(strings.Repeat("a;", 3e6)), "limit http_statements"),
		pipeline(stored("select 1 --"+strings.Repeat("x", 1e6), execute, 10_000), "limit http_sql"),
		pipeline(stored("select ?32766", `{"type":"describe","sql_id":1}`, 2), "is_readonly"),
		pipeline(stored("select ?32766", `{"type":"describe","sql_id":1}`, 10_000), "limit http_sql"),
		pipeline(stored("select ?32766", execute, 10_000), "limit http_sql"),
		pipeline(list(sequence("select ?32766"), 10_000), "limit http_sql"),
		pipeline(stored("select json_extract(1, printf('%.*c', 70000, char(1)))", execute, 120), `…"`),
		{"/v2/pipeline", `{"requests":[` + list("0", 3e6) + `]}`, "limit http_values"},
		{"/v1/batch", batch(list("{}", 2e6)), "--memory"},
		{"/v1/batch", batch(list("{}", 300_000)), "exactly one of the fields"},
		{"/v1/execute", stmt(large), "--memory"},
		{"/v1/execute", stmt("select " + fmt.Sprintf(zeros, 100_000) + " from json_each('[" + list("1", 60) + "]')"), "limit http_response"},
		{"/v1/execute", strings.Repeat(" ", 32<<20+1), "limit http_body"},
		{"/v3/cursor", batch(stmt(large)), "step_end"},
		{"/v3/cursor", batch(stmt("select " + list("zeroblob(29e6)", 100))), "--memory"},
	}
}

func otherExpanding() []expanding {
	const returning = "insert into t(n) values(1) returning "
	return []expanding{
		{"/db/query", "[" + list(`"a"`, 3e6) + "]", "limit max_statements"},
		{"/db/request", "[" + list(`""`, 10_001) + "]", "limit max_statements"},
		{"/db/execute?queue", "[" + list(`["a",`+list("1", 30_000)+"]", 100) + "]", "--memory"},
		{"/db/execute", `[["a",{` + list(`"":1`, 1e6) + "}]]", "limit sql.max_parameters"},
		{"/db/execute", `["select '` + strings.Repeat("x", 25e6) + `'"]`, "--memory"},
		{"/db/execute", `["` + returning + "1; select " + list("zeroblob(29e6)", 40) + `"]`, "--memory"},
		{"/db/query?pretty&associative", `["select ` + fmt.Sprintf(zeros, 15_000_000) + `"]`, `\u0000"`},
		{"/db/load", returning + "1;" + strings.Repeat("values(1);", 1e6), "--memory"},
		{"/db/load", strings.Repeat(" ", 32<<20+1), "limit http_body"},
		// The other routes read no body, so that the header limits their input.
		{"/db/backup?fmt=sql&tables=" + list("t", 5000), "", "400 Bad"},
		{"/v1/changes?from=999999&tables=" + list("t", 5000), "", "400 Bad"},
		{"/v1/path?index=" + list("1", 5000), "", "not a log index"},
		{"/v1/statements?" + list("a", 5000), "", "200 OK"},
		{"/debug/pprof/symbol?" + strings.Repeat("1+", 5000), "", "200 OK"},
		{"/metrics?" + list("a", 5000), "", "200 OK"},
		{"/status?key=" + strings.Repeat("a.", 5000), "", "200 OK"},
		{"/nodes?" + list("a", 5000), "", "200 OK"},
		{"/console/" + strings.Repeat("a/", 5000), "", "404"},
		{"/v1/watch?" + list("a", 12_000), "", "431"},
	}
}

// No request takes a node to twice its --memory. A refusal is quick and names its limit.
func TestDrillExpandingInput(t *testing.T) {
	long(t)
	c := startCapped(t, cappedMemory)
	for _, database := range drillDatabases(t, c.Config()) {
		c.In(database).Exec("create table other(x)", "insert into other values(randomblob(100000))")
	}
	for _, e := range append(libsqlExpanding(), otherExpanding()...) {
		what := fmt.Sprintf("%.30s %.70s", e.path, e.body)
		c.measure(t, what, e.refused(), func() {
			if got := c.send(t.Context(), e.path, e.body); !strings.Contains(got, e.want) {
				t.Errorf("%s: got %s, want %s", what, got, e.want)
			}
		})
	}
	for _, frame := range []struct {
		what    string
		request driver.Request
		want    string
	}{
		{"a frame of empty statements", driver.Request{Statements: make([]driver.Statement, 300_000)}, "limit max_statements"},
		{"an atomic script", driver.Request{SQL: "insert into t(n) values(1);" + numbered("values(%d);", 1e6), Atomic: true}, "--memory"},
	} {
		c.measure(t, frame.what, true, func() {
			err := harness.WithConn(t.Context(), c.Config(), func(conn *driver.Conn) error {
				_, err := conn.Execute(t.Context(), frame.request)
				return err
			})
			if err == nil || !strings.Contains(err.Error(), frame.want) {
				t.Errorf("%s: %v", frame.what, err)
			}
		})
	}
	c.measure(t, "writes that return large rows", false, func() { c.returnLargeRows(t, map[bool]int{false: 2, true: 24}[soaking]) })
	c.measure(t, "clients of the feed", false, func() { c.followLargeChange(t, map[bool]int{false: 6, true: 64}[soaking], 12e6) })
}

// returnLargeRows sends writes at once that return as many rows as they may.
func (c capped) returnLargeRows(t *testing.T, writes int) {
	var clients sync.WaitGroup
	for range writes {
		clients.Go(func() {
			rows, err := harness.QueryAt(t.Context(), c.Config(), driver.LevelSession, "insert into t(n) values "+list("(2)", 320)+" returning zeroblob(100000)")
			if err == nil && len(rows) != 320 || err != nil && !strings.Contains(err.Error(), "--memory") {
				t.Errorf("%d rows, %v", len(rows), err)
			}
		})
	}
	clients.Wait()
	if got := c.Value("select count(*) from t where n = 2"); got != int64(320*writes) {
		t.Errorf("the writes have inserted %v rows", got)
	}
}

// followLargeChange proves that each client receives the whole update of a large row.
func (c capped) followLargeChange(t *testing.T, clients, size int) {
	c.Exec(fmt.Sprintf("insert into t values(3, zeroblob(%d))", size))
	path := fmt.Sprintf("/v1/changes?from=%d", c.applied(t.Context())+1)
	c.Exec("update t set n = 4 where n = 3")
	var all sync.WaitGroup
	for range clients {
		all.Go(func() {
			answer, err := c.open(t.Context(), path, "")
			if err != nil {
				t.Error(err)
				return
			}
			defer answer.Body.Close()
			lines, length := bufio.NewReaderSize(answer.Body, 64<<10), 0
			for more := true; err == nil && (more || length < 100); { // up to the end of the first line that is not an id
				var part []byte
				part, more, err = lines.ReadLine()
				length += len(part)
			}
			if both := 2 * size * 4 / 3; err != nil || length < both || length > both+300 {
				t.Errorf("received %d bytes of the change: %v", length, err)
			}
		})
	}
	all.Wait()
}

// A change passes the feed although it is larger than the memory for requests.
func TestChangeAboveMemory(t *testing.T) { startCapped(t, "96MB").followLargeChange(t, 1, 8e6) }
