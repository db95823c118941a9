package hrana

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/rsqld/rsqld/db/driver"
)

// TestPaths proves the status of paths without a session, and of bodies that are incomplete or too large.
func TestPaths(t *testing.T) {
	h := New(Options{Logger: slog.New(slog.DiscardHandler)})
	for _, test := range []struct {
		method, path string
		body         io.Reader
		status       int
	}{
		{"GET", "/v2", nil, 200}, {"GET", "/v3", nil, 200}, {"GET", "/v3-protobuf", nil, 404}, {"GET", "/v2/pipeline", nil, 405},
		{"POST", "/v3/pipeline", strings.NewReader(`{"requests":[`), 400}, {"POST", "/v3/cursor", strings.NewReader(`{}`), 400},
		{"POST", "/v3/pipeline", http.MaxBytesReader(nil, io.NopCloser(strings.NewReader("{}")), 1), 413},
		{"POST", "/v3/cursor", iotest.ErrReader(io.ErrUnexpectedEOF), 400}, // the client has gone
	} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(test.method, test.path, test.body))
		if w.Code != test.status {
			t.Errorf("%s %s: %d %s, want %d", test.method, test.path, w.Code, w.Body, test.status)
		}
	}
}

// TestManyValues proves that a body with many small values is refused before it is decoded. Commas in texts do not count.
func TestManyValues(t *testing.T) {
	commas, e := strings.Repeat(",", maxValues+1), unlimited()
	if failed := e.admitBody([]byte(`{"requests":[0` + strings.ReplaceAll(commas, ",", ",0") + `]}`)); failed == nil || !strings.Contains(failed.message, "http_values") {
		t.Error(failed)
	}
	if failed := e.admitBody([]byte(`{"requests":[{"type":"describe","sql":"\"` + commas + `"}]}`)); failed != nil {
		t.Error(failed)
	}
}

// TestParametersCount proves that parameters reach the limit of SQL, unless they have arguments.
func TestParametersCount(t *testing.T) {
	for _, test := range []struct {
		sql             string
		arguments, uses int
	}{{"select ?32766", 0, 16}, {"select ?32766; select ?32766, ?; select ?32766", 0, 8}, {"select ?32766", 32766, 50}, {"select '?32766'", 0, 50}} {
		e, uses := unlimited(), 0
		for uses < 50 && e.use(test.sql, test.arguments) == nil {
			uses++
		}
		if uses != test.uses {
			t.Errorf("%s with %d arguments was accepted %d times, want %d", test.sql, test.arguments, uses, test.uses)
		}
	}
}

func unlimited() *expansion { return &expansion{take: func(int) error { return nil }} }

// TestStoredByUser proves that the streams of a user share a limit, and that a removed text makes room.
func TestStoredByUser(t *testing.T) {
	all, text := &storedSizes{bytes: make(map[string]int)}, strings.Repeat(" ", MaxStored-storedOverhead)
	var last *stream
	for range maxStoredByUser / MaxStored {
		last = &stream{user: "a", all: all}
		if failed := last.store(1, text); failed != nil {
			t.Fatal(failed)
		}
	}
	next, other := &stream{user: "a", all: all}, &stream{user: "b", all: all}
	if next.store(1, "") == nil || other.store(1, text) != nil {
		t.Error("the limit is not that of a user")
	}
	if last.forget(1); next.store(1, text) != nil {
		t.Error("a removed text counts")
	}
}

// FuzzDecode proves that no body makes the decoder panic, and that an accepted one has everything that its execution
// needs.
func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"baton":null,"requests":[{"type":"execute","stmt":{"sql":"select ?","args":[{"type":"integer","value":"1"},{"type":"blob","base64":"AA=="}]}},{"type":"close"}]}`))
	f.Add([]byte(`{"requests":[{"type":"batch","batch":{"steps":[{"stmt":{"sql_id":1}},{"condition":{"type":"and","conds":[{"type":"not","cond":{"type":"ok","step":0}},{"type":"is_autocommit"}]},"stmt":{"sql":"x","named_args":[{"name":"a","value":{"type":"float","value":null}}]}}]}}]}`))
	f.Add([]byte(`{"batch":{"steps":[{"stmt":{"sql":"begin"}}]},"requests":[{"type":"store_sql","sql_id":-1,"sql":""},{"type":"describe","sql":"x"}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		var p pipelineBody
		if decode(body, &p) == nil {
			o := p.outline()
			if o.onlyCommits() && !o.mayChange(true, true) || o.mayChange(true, true) && !o.mayChange(false, false) {
				t.Errorf("the effects of %s contradict each other", body)
			}
			o.index()
			for _, r := range p.Requests {
				if r.Stmt != nil && r.Type == "execute" {
					checkBatch(&batch{Steps: []step{{Stmt: *r.Stmt}}})
				}
				if r.Type == "batch" {
					checkBatch(r.Batch)
				}
			}
		}
		var c cursorBody
		if decode(body, &c) == nil {
			checkBatch(c.Batch)
		}
		var s signer
		s.decode(string(body))
		_ = new(driver.Conn).SetState(body) // it may be invalid
	})
}

// checkBatch uses each part of a batch as its execution does.
func checkBatch(b *batch) {
	s := &stream{expanded: unlimited()}
	r := &run{steps: s.steps(b), outcomes: make([]outcome, len(b.Steps))}
	for i, step := range r.steps {
		if step.condition != nil {
			step.condition.holds(r.outcomes, true)
		}
		r.transactionAt(i)
		isReadOnlyBegin(step.sql)
	}
}

// FuzzAppendString proves that each text is valid JSON with the same content.
func FuzzAppendString(f *testing.F) {
	f.Add("a\"\\\x00\x1f\x7f<é\u2028\U0001F600\xff")
	f.Fuzz(func(t *testing.T, text string) {
		var got string
		e := encoder{relieve: func(b []byte) ([]byte, error) { return b, nil }}
		if err := json.Unmarshal(e.appendString(nil, text), &got); err != nil {
			t.Fatal(err)
		}
		if want := string([]rune(text)); got != want { // the conversion replaces invalid bytes in the same way
			t.Errorf("%q became %q", text, got)
		}
	})
}
