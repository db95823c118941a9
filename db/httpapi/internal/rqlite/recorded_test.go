package rqlite_test

import (
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/whole"
)

// exchange is a request with the answer of rqlite. Header names are those of the file.
type exchange struct {
	Method, Path, Body string
	Status             int
	Headers            map[string]string
	Answer             string
}

// difference is a deliberate difference from rqlite.
type difference struct {
	name     string // the first cell of its row in docs/rqlite.md; empty if the answer depends on the moment
	status   int
	contains string // a part of the answer
}

// differences are the differences from the recorded answers, by the line in testdata/recorded.jsonl.
var differences = map[int]difference{
	5:  {"last_insert_id", 200, `{"rows_affected":1,`},
	7:  {"rolled back statements", 200, `[{},{"error":"UNIQUE constraint failed: foo.id"}]`},
	14: {"SELECT in /db/execute", 200, `"values":[[1]]`},
	16: {"pragmas", 200, `[["wal"]]`},
	24: {"writes in /db/query", 200, `{"error":"attempt to write a readonly database: the request was sent as read-only"}`},
	26: {"qualify_columns", 400, "qualify_columns is not supported"},
	27: {"unknown level", 400, `level "bogus" is unknown`},
	30: {"freshness", 200, `{"results":[{`}, // the data may be older than a millisecond or not
	39: {"", 200, `"columns":["count(*)"]`},
	44: {"queue", 400, "no such table: nosuch"},
	48: {"other endpoints", 404, ""},
	49: {"/db/load", 200, `{"results":[{"last_insert_id":1,"rows_affected":1}]}`},
	50: {"/db/load", 200, `{"results":[{"error":"near \"BOGUS\": syntax error"}]}`},
	51: {"SQL dumps", 200, `INSERT INTO "ld"(rowid,"x") VALUES(1,1);`},
	52: {"vacuum", 200, "COMMIT;"},
	53: {"other endpoints", 404, ""},
	54: {"other endpoints", 404, ""},
	55: {"/readyz", 404, ""},
	56: {"/readyz", 404, ""},
	57: {"/readyz", 404, ""},
	58: {"/nodes and /leader", 200, `"api_addr":"http://127.0.0.1:`},
	59: {"/nodes and /leader", 200, `{"nodes":[{"id":"1",`},
	60: {"/nodes and /leader", 200, `"leader":true`},
	61: {"other endpoints", 404, ""},
	62: {"other endpoints", 404, ""},
	63: {"other endpoints", 404, ""},
	64: {"other endpoints", 404, ""},
	65: {"other endpoints", 404, ""},
	66: {"other endpoints", 404, ""},
	67: {"/status", 200, `"node_id":"1"`},
	68: {"/status", 200, `{"bind_addr":"127.0.0.1:`},
	76: {"/readyz", 404, ""},
}

const (
	firstAtFollower, lastAtFollower = 38, 41 // lines of requests to a follower
	firstWithoutQuorum              = 73     // line of the first request after two of three nodes were lost
)

// Requests that rqlite has answered get the same status, headers and values, or the documentation explains why not.
func TestRecorded(t *testing.T) {
	t.Parallel()
	// Two requests have a timeout while they compute.
	withSites(t, whole.Options{RealTime: true}, func(t *testing.T, c *whole.Cluster, sites []site) {
		text, err := os.ReadFile("testdata/recorded.jsonl")
		if err != nil {
			t.Fatal(err)
		}
		docs, err := os.ReadFile("../../../../docs/rqlite.md")
		if err != nil {
			t.Fatal(err)
		}
		const leader, follower = 1, 2
		line := 0
		for object := range strings.Lines(string(text)) {
			line++
			var x exchange
			if err := json.Unmarshal([]byte(object), &x); err != nil {
				t.Fatal(err)
			}
			node := leader
			if line >= firstAtFollower && line <= lastAtFollower {
				node = follower
			}
			if line == firstWithoutQuorum {
				loseQuorum(c)
			}
			// rsqld refuses this form of a blob, see TestHexArgument. Its advice must give the results of rqlite.
			x.Body = strings.ReplaceAll(x.Body, `"x'deadbeef'"`, "[222,173,190,239]")
			// The recording is older than error_v2, see TestErrorFormats.
			if path, query, _ := strings.Cut(x.Path, "?"); strings.HasPrefix(path, "/db/") {
				x.Path = path + "?errors=v1&" + query
			}
			got := send(t, sites[node], x.Method, x.Path, x.Body)
			d, differs := differences[line]
			switch {
			case !differs:
				x.check(t, line, got)
			case got.status != d.status || !strings.Contains(got.body, d.contains):
				t.Errorf("line %d, %s %s:\n got %d %s\nwant %d and a part %s", line, x.Method, x.Path, got.status, got.body, d.status, d.contains)
			case d.name != "" && !strings.Contains(string(docs), "\n| "+d.name+" |"):
				t.Errorf("line %d: docs/rqlite.md does not explain the difference %q", line, d.name)
			}
		}
		if line < firstWithoutQuorum {
			t.Errorf("only %d requests", line)
		}
	})
}

// loseQuorum kills all nodes except the first one, and waits until it knows that it does not lead.
func loseQuorum(c *whole.Cluster) {
	c.Helper()
	for _, n := range c.Nodes()[1:] {
		n.Kill()
	}
	c.Eventually("loss of the leadership", func() bool { return c.Node(1).DB().Status().Raft.Leader == 0 })
}

// check compares an answer with the recorded one. An error in plain text may continue with details.
func (x exchange) check(t *testing.T, line int, got answer) {
	t.Helper()
	same := got.status == x.Status
	for name, want := range x.Headers {
		have := got.header.Get(name)
		switch name {
		case "Content-Type":
			same = same && (x.Answer == "" || have == want)
		case "X-Rqlite-Version":
			same = same && have == want
		default: // addresses
			same = same && have != ""
		}
	}
	if strings.HasPrefix(x.Headers["Content-Type"], "text/plain") {
		same = same && strings.HasPrefix(got.body, x.Answer)
	} else {
		same = same && reflect.DeepEqual(stable(got.body), stable(x.Answer))
	}
	if !same {
		t.Errorf("line %d, %s %s %s:\n got %d %v %s\nwant %d %v %s", line, x.Method, x.Path, x.Body, got.status, got.header, got.body, x.Status, x.Headers, x.Answer)
	}
}

// stable decodes an answer and replaces the values that differ at each run.
func stable(body string) any {
	decoder := json.NewDecoder(strings.NewReader(body))
	decoder.UseNumber()
	var value any
	if decoder.Decode(&value) != nil {
		return body
	}
	return replaceVolatile(value)
}

func replaceVolatile(value any) any {
	switch v := value.(type) {
	case []any:
		for i := range v {
			v[i] = replaceVolatile(v[i])
		}
	case map[string]any:
		for key := range v {
			switch key {
			case "time", "raft_index", "sequence_number":
				v[key] = "present"
			default:
				v[key] = replaceVolatile(v[key])
			}
		}
	}
	return value
}
