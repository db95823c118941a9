package hrana_test

import (
	"bufio"
	"net/http"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// TestCursorMemory proves that a result of 1,000,000 rows is sent in constant memory.
func TestCursorMemory(t *testing.T) {
	const rows, limit = 1_000_000, 20 << 20
	s := start(t, 1)
	body := `{"batch":{"steps":[{"stmt":{"sql":"with recursive n(x) as (select 1 union all select x+1 from n limit 1000000) select x, 'a text of some length' from n"}}]}}`
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	before, highest := memory.HeapAlloc, uint64(0)
	response, err := s.client.Post(s.http[0].URL+"/v3/cursor", "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	received, last := 0, ""
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		if received++; received%50_000 == 0 {
			runtime.GC() // the amount of garbage depends on GOGC
			runtime.ReadMemStats(&memory)
			highest = max(highest, memory.HeapAlloc)
		}
		last = string(lines.Bytes()[:20])
	}
	if received != rows+4 || last != `{"type":"replication` {
		t.Errorf("%d lines, the last one begins with %s", received, last)
	}
	if highest > before+limit {
		t.Errorf("the heap grew from %d to %d bytes", before, highest)
	}
	if response.Header.Get("X-Rsqld-Index") == "" || response.Trailer.Get("X-Rsqld-Index") == "" {
		t.Errorf("the header %v or the trailer %v has no log index", response.Header, response.Trailer)
	}
	large := strings.Replace(body[len(`{"batch":{"steps":[`):], "]}}", "", 1)
	a := s.post(t, 1, "/v3/pipeline", `{"requests":[{"type":"execute",`+large[1:]+`]}`)
	if a.status != http.StatusOK || !strings.Contains(a.body, "RESPONSE_TOO_LARGE") {
		t.Errorf("the same result in a pipeline: %d %.200s", a.status, a.body)
	}
}

var anyToken = regexp.MustCompile(`"baton":"([^"]+)"`)

const manyRows = "with recursive n(x) as (select 1 union all select x+1 from n limit 5000) select x from n"

// TestCursorKeepsSession proves that the session continues after a cursor, also if the token precedes the write. The stream stays
// open only in that case.
func TestCursorKeepsSession(t *testing.T) {
	s := start(t, 1)
	s.pipeline(t, 1, executeBody("create table t(a integer primary key)"))
	const insert = "replace into t values(42)"
	for _, test := range []struct {
		statements []string
		room       string
		open       bool
	}{
		{[]string{insert}, "", false}, {[]string{insert, manyRows}, "0", false}, {[]string{manyRows, insert}, "", false}, {[]string{manyRows, insert}, "0", true},
	} {
		a := s.post(t, 1, "/v3/cursor", cursorOf("", test.statements...), roomHeader, test.room)
		if open := tokenField.MatchString(a.body); open != test.open {
			t.Errorf("%v: the first line is %.200s", test, a.body)
		}
		a = s.post(t, 1, "/v3/cursor", cursorOf(anyToken.FindStringSubmatch(a.body)[1], "select 1"))
		s.post(t, 1, "/v3/cursor", cursorOf(anyToken.FindStringSubmatch(a.body)[1], "select last_insert_rowid() || ' ' || changes()")).
			expect(t, http.StatusOK, `"value":"42 1"`)
	}
}

// TestDroppedCursor proves that a transaction continues after its client has dropped a cursor, unless that has left a write undone.
func TestDroppedCursor(t *testing.T) {
	s := start(t, 2)
	s.pipeline(t, 1, executeBody("create table t(a)"))
	// As JSON, the rows are more than sockets hold. Between the nodes, which transfer the rest of them within cursorTimeout,
	// they have a sixth of that size.
	const long = "with recursive n(x) as (select 1 union all select x+1 from n limit 300) select printf('%.*c', 16000, char(1)) from n"
	drop := func(node int, begin string, statements ...string) string {
		token := tokenOf(t, s.pipeline(t, node, begin))
		response, err := s.client.Post(s.http[0].URL+"/v3/cursor", "application/json", strings.NewReader(cursorOf(token, statements...)))
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		head, err := bufio.NewReader(response.Body).ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		return tokenOf(t, answer{status: response.StatusCode, body: head})
	}
	for node := 1; node <= 2; node++ {
		s.pipeline(t, 1, continued(drop(node, beginBody, long), "insert into t values(2)", "commit")).expect(t, http.StatusOK, "")
		s.expectRows(t, 1, 2*node)
		token := drop(node, `{"requests":[{"type":"execute","stmt":{"sql":"begin transaction readonly"}}]}`, strings.Replace(long, "300", "-1", 1))
		s.pipeline(t, 1, continued(token, "select 'continues'", "commit")).expect(t, http.StatusOK, `"value":"continues"`)
	}
	s.pipeline(t, 1, continued(drop(1, beginBody, long, "insert into t values(2)"), "commit")).expect(t, http.StatusInternalServerError, "")
	s.expectRows(t, 1, 4)
}
