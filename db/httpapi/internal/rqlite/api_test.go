package rqlite_test

import (
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// step is a request and the answer that it must have. An answer in plain text may continue with details.
type step struct {
	method, path, body string
	status             int
	answer             string
}

func run(t *testing.T, api site, steps []step) {
	t.Helper()
	for _, s := range steps {
		got := send(t, api, s.method, s.path, s.body)
		if got.status != s.status || !strings.HasPrefix(got.body, s.answer) {
			t.Errorf("%s %s %.200s:\n got %d %.500s\nwant %d %s", s.method, s.path, s.body, got.status, got.body, s.status, s.answer)
		}
	}
}

func TestRequests(t *testing.T) {
	const notKept = `{"results":[{"error":"pragma foreign_keys lasts only until the end of its request`
	api := start(t)
	for name, steps := range map[string][]step{
		"a transaction of statements": {
			{"POST", "/db/execute", `["CREATE TABLE a(x)"]`, 200, `{"results":[{}]}`},
			{"POST", "/db/execute", `["BEGIN", "INSERT INTO a VALUES(1)", "COMMIT"]`, 200, `{"results":[{},{"last_insert_id":1,"rows_affected":1},{}]}`},
			{"POST", "/db/execute", `["BEGIN", "INSERT INTO a VALUES(2)"]`, 200,
				`{"results":[{},{"last_insert_id":2,"rows_affected":1},{"error":"the request began a transaction and did not end it`},
			{"POST", "/db/execute", `["INSERT INTO a VALUES(3)"]`, 200, `{"results":[{"last_insert_id":2,"rows_affected":1}]}`},
			{"POST", "/db/query", `["SELECT group_concat(x) FROM a"]`, 200, `{"results":[{"columns":["group_concat(x)"],"types":["text"],"values":[["1,3"]]}]}`},
		},
		"several statements in one text": {
			{"POST", "/db/execute", `["CREATE TABLE b(x); INSERT INTO b VALUES(1); INSERT INTO b VALUES(2),(3)"]`, 200, `{"results":[{"last_insert_id":3,"rows_affected":2}]}`},
			{"POST", "/db/execute?errors=v1", `["INSERT INTO b VALUES(4); INSERT INTO none VALUES(1)", "-- nothing", "INSERT INTO b VALUES(5)"]`, 200,
				`{"results":[{"error":"no such table: none"},{"last_insert_id":4,"rows_affected":1}]}`},
			{"POST", "/db/load", "CREATE TABLE large(x); INSERT INTO large VALUES('" + strings.Repeat("a", 1<<20) + "')", 200, `{"results":[{"last_insert_id":1,"rows_affected":1}]}`},
			{"POST", "/db/request?transaction", `["INSERT INTO b VALUES(6); SELECT 1", "SELECT count(*) FROM b"]`, 200,
				`{"results":[{"columns":["1"],"types":["integer"],"values":[[1]]},{"columns":["count(*)"],"types":["integer"],"values":[[5]]}]}`},
		},
		"arguments and values": {
			{"POST", "/db/execute", `["CREATE TABLE c(i INTEGER, f REAL, s TEXT, b BLOB, t TIMESTAMP, o BOOLEAN)"]`, 200, `{"results":[{}]}`},
			{"POST", "/db/execute", `[["INSERT INTO c VALUES(:i, $f, @s, ?, ?, ?)", {"i": -9223372036854775808, "$f": 1e3, "s": "<&>é"}, [], 86400, false]]`, 200, `{"results":[{"last_insert_id":1,"rows_affected":1}]}`},
			{"POST", "/db/query", `["SELECT * FROM c"]`, 200, `{"results":[{"columns":["i","f","s","b","t","o"],"types":["integer","real","text","blob","timestamp","boolean"],` +
				`"values":[[-9223372036854775808,1000,"<&>é","","1970-01-02T00:00:00Z",false]]}]}`},
			{"POST", "/db/query", `["SELECT 9e999 AS high, NULL AS none, 1.5 AS f"]`, 200, `{"results":[{"columns":["high","none","f"],"types":["real","","real"],"values":[[9e999,null,1.5]]}]}`},
			{"POST", "/db/query", `[["SELECT ? AS a, ? AS b", 100000000000000000000.0, 100000000000000000000e1]]`, 200,
				`{"results":[{"columns":["a","b"],"types":["real","real"],"values":[[100000000000000000000,1e+21]]}]}`},
		},
		"state for later requests": {
			{"POST", "/db/execute", `["PRAGMA foreign_keys=off"]`, 400, notKept},
			{"POST", "/db/execute?transaction", `["pragma main.\"FOREIGN_KEYS\"(0)"]`, 400, notKept},
			{"POST", "/db/execute?queue", `["PRAGMA foreign_keys=off"]`, 400, "pragma foreign_keys lasts only"},
			{"POST", "/db/request", `["PRAGMA foreign_keys=no", "PRAGMA foreign_keys", "SELECT 1"]`, 400, notKept},
			{"GET", "/db/query?q=PRAGMA+foreign_keys%3Doff", "", 400, notKept},
			{"POST", "/db/load", "CREATE TABLE d(x); PRAGMA foreign_keys=off", 400, notKept},
			{"POST", "/db/execute", `["PRAGMA legacy_alter_table=on"]`, 400,
				`{"results":[{"error":"pragma legacy_alter_table lasts only`},
			{"POST", "/db/execute", `["CREATE TEMP TABLE d(x)"]`, 200, `{"results":[{"error":"a temporary object at the end of a request`},
			{"POST", "/db/request", `["SAVEPOINT s"]`, 200, `{"results":[{},{"error":"the request began a transaction`},
			{"POST", "/db/execute", `["PRAGMA foreign_keys=ON", "PRAGMA legacy_alter_table=0"]`, 200, `{"results":[{},{}]}`},
			{"POST", "/db/execute", `["PRAGMA foreign_keys=off", "CREATE TABLE d(x PRIMARY KEY, y REFERENCES d)", "INSERT INTO d VALUES(1, 2)", "PRAGMA foreign_keys=on"]`, 200,
				`{"results":[{},{},{"last_insert_id":1,"rows_affected":1},{`},
			// The pragma does not apply to the statement before it when they are executed one by one.
			{"POST", "/db/execute", `["DELETE FROM d", "CREATE TABLE d1(x PRIMARY KEY)", "CREATE TABLE d2(x REFERENCES d1 ON DELETE CASCADE)",
				"INSERT INTO d1 VALUES(1)", "INSERT INTO d2 VALUES(1)"]`, 200, `{"results":[{"rows_affected":1},`},
			{"POST", "/db/execute", `["DELETE FROM d1", "PRAGMA foreign_keys=off", "INSERT INTO d VALUES(1, 1), (1, 1)"]`, 200, `{"results":[{"rows_affected":1},{},{"error":"UNIQUE`},
			{"POST", "/db/query", `["SELECT * FROM d2"]`, 200, `{"results":[{"columns":["x"],"types":[""]}]}`},
		},
		"rows that are large": {
			{"POST", "/db/execute", `["CREATE TABLE e(x)"]`, 200, `{"results":[{}]}`},
			{"POST", "/db/execute?queue", `["INSERT INTO e VALUES(1) RETURNING zeroblob(2000000)"]`, 200, `{"results":[],"sequence_number":`},
			{"POST", "/db/execute", `["INSERT INTO e VALUES(2)", "INSERT INTO e VALUES(zeroblob(2000000000))"]`, 200, `{"results":[{"last_insert_id":2,"rows_affected":1},{"error":`},
		},
		"invalid input": {
			{"POST", "/db/execute", `[["SELECT ?", {"a": {}}]]`, 400, "unsupported type: an argument cannot contain an object"},
			{"POST", "/db/execute", `[["SELECT ?", [1, 256]]]`, 400, "unsupported type: an array is a blob"},
			{"POST", "/db/execute", `[["SELECT ?", 9223372036854775808]]`, 400, "invalid number 9223372036854775808: it does not fit into 64 bits"},
			{"POST", "/db/execute", `[[1]]`, 400, "invalid request: the first element"},
			{"POST", "/db/execute", `["SELECT 1"] 2`, 400, "invalid JSON body: there is more text"},
			{"POST", "/db/execute", "[" + strings.Repeat(" ", 32<<20) + "]", 413, "the body is larger than 32 MiB"},
			{"POST", "/db/query?retries=x", `["SELECT 1"]`, 400, "retries is not a valid integer"},
			{"GET", "/db/backup?fmt=tar", "", 400, `fmt "tar" is unknown`},
			{"GET", "/db/backup?tables=a", "", 400, "tables requires fmt=sql"},
			{"GET", "/db/backup?fmt=sql&tables=" + strings.Repeat("absent,", 64), "", 400, `no table or view matches "absent"`},
			{"GET", "/db/backup?fmt=sql&tables=" + strings.Repeat("a,", 65), "", 400, "tables has 65 names and may have 64"},
			{"GET", "/db/backup?fmt=sql&tables=%ff", "", 400, `the name "\xff" in tables is not valid UTF-8`},
			{"POST", "/db/load", "", 400, "no statements"},
			{"POST", "/db/load", "PK\x03\x04", 400, "the file is a ZIP archive"},
			{"POST", "/db/load", "s\x00;\x00", 400, "the file begins with a zero byte, as UTF-16 without a byte order mark does"},
			{"POST", "/db/load", "\xff\xfe\x00\x00;\x00\x00\x00", 400, "the file is in the encoding UTF-32"},
			{"POST", "/db/load", "SELECT 1;\n-- a\rSELECT 2;", 400, "a comment ends with CR alone"},
			{"POST", "/db/load", "\x1f\x8b", 400, "reading the body: the compressed file is incomplete"},
			{"POST", "/db/load", "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03", 400, "reading the body: the compressed file is incomplete"},
			{"POST", "/db/load", "SQLite format 3\x00 and nothing else", 400, "the file cannot be restored"},
			{"PUT", "/db/execute", "", 405, ""},
		},
	} {
		t.Run(name, func(t *testing.T) { run(t, api, steps) })
	}
}

// Without the parameter transaction, deferred foreign keys are checked after each statement, as in SQLite and rqlite.
func TestDeferredKeys(t *testing.T) {
	api := start(t)
	const violated = `{"error":"FOREIGN KEY constraint failed`
	for _, path := range []string{"/db/execute", "/db/request"} {
		run(t, api, []step{
			{"POST", path, `["CREATE TABLE p(id INTEGER PRIMARY KEY)", "CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED)",
				"INSERT INTO c VALUES(1)", "INSERT INTO p VALUES(1)"]`, 200, `{"results":[{},{},` + violated},
			{"POST", path, `["INSERT INTO p VALUES(2)", "INSERT INTO c VALUES(2)", "SELECT 1"]`, 200,
				`{"results":[{"last_insert_id":2,"rows_affected":1},{"last_insert_id":1,"rows_affected":1},{"columns":["1"],"types":["integer"],"values":[[1]]}]}`},
			{"POST", path, `["INSERT INTO c VALUES(3)", "INSERT INTO p VALUES(3)"]`, 200, `{"results":[` + violated},
			{"POST", path + "?transaction", `["INSERT INTO c VALUES(4)", "INSERT INTO p VALUES(4)"]`, 200, `{"results":[{"last_insert_id":2,"rows_affected":1},{"last_insert_id":4,`},
			{"POST", "/db/query", `["SELECT group_concat(id) || ' ' || (SELECT group_concat(p) FROM c) AS v FROM p"]`, 200,
				`{"results":[{"columns":["v"],"types":["text"],"values":[["1,2,3,4 2,4"]]}]}`},
			{"POST", path, `["DROP TABLE c", "DROP TABLE p"]`, 200, `{"results":[{},{}]}`},
		})
	}
}

// A dump and a backup contain the whole database, and can be loaded again.
func TestBackup(t *testing.T) {
	api := start(t)
	const rows = `["SELECT p.id, name, parent FROM p JOIN k ON parent = p.id"]`
	run(t, api, []step{{"POST", "/db/execute", `["CREATE TABLE k(parent REFERENCES p(id))", "CREATE TABLE p(id INTEGER PRIMARY KEY, name TEXT)",
		"INSERT INTO p VALUES(7, 'a;b')", "INSERT INTO k VALUES(7)"]`, 200, `{"results":[{},{},{"last_insert_id":7,"rows_affected":1},`}})
	want := send(t, api, "POST", "/db/query", rows).body
	dump := send(t, api, "GET", "/db/backup?fmt=sql", "").body
	file := send(t, api, "GET", "/db/backup", "").body
	packed, err := gzip.NewReader(strings.NewReader(send(t, api, "GET", "/db/backup?compress", "").body))
	if err != nil {
		t.Fatal(err)
	}
	unpacked, err := io.ReadAll(packed)
	if err != nil || len(unpacked) != len(file) {
		t.Errorf("the compressed backup has %d bytes, the other one %d: %v", len(unpacked), len(file), err)
	}
	for name, content := range map[string]string{
		"dump": dump, "file": file, "dump with CR": "\ufeff-- a comment\r" + strings.ReplaceAll(dump, "\n", "\r"),
		"dump in UTF-16":  "\xff\xfe" + strings.Join(strings.Split(dump, ""), "\x00") + "\x00",
		"compressed dump": send(t, api, "GET", "/db/backup?fmt=sql&compress", "").body,
		"compressed file": send(t, api, "GET", "/db/backup?compress&quick", "").body,
	} {
		run(t, api, []step{
			{"POST", "/db/execute", `["DROP TABLE k", "DROP TABLE p"]`, 200, `{"results":[{},{}]}`},
			{"POST", "/db/load", content, 200, `{"results":[`},
		})
		if got := send(t, api, "POST", "/db/query", rows).body; got != want || !strings.Contains(got, `[7,"a;b",7]`) {
			t.Errorf("after loading the %s:\n got %s\nwant %s", name, got, want)
		}
	}
}

// A user who may only read can neither write nor copy or replace the database.
func TestRoles(t *testing.T) {
	whole.Start(t, whole.Options{Nodes: 1}, func(c *whole.Cluster) {
		t := c.T
		added, err := c.Node(1).Control("user", "add", "reader", "role=read")
		if err != nil {
			t.Fatal(err)
		}
		run(t, serve(c, c.Node(1), c.Connector(driver.Config{Token: added[0][0].(string)})), []step{
			{"POST", "/db/query", `["SELECT 1"]`, 200, `{"results":[{"columns":["1"],"types":["integer"],"values":[[1]]}]}`},
			{"POST", "/db/execute", `["CREATE TABLE t(x)"]`, 200, `{"results":[{"error":"attempt to write a readonly database: role read of reader may not write",`},
			{"GET", "/db/backup", "", 403, "backup needs role admin"},
			{"POST", "/db/load", "SQLite format 3\x00", 403, "upload needs role admin"},
		})
	})
}

// The rows of a result arrive while the statement runs, and the statement ends when the client goes.
func TestStreaming(t *testing.T) {
	api := start(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	const endless = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT x FROM c"
	request, err := http.NewRequestWithContext(ctx, "POST", "http://"+api.address+"/db/query", strings.NewReader(fmt.Sprintf("[%q]", endless)))
	if err != nil {
		t.Fatal(err)
	}
	response, err := api.transport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	start := make([]byte, 1<<20)
	if _, err := io.ReadFull(response.Body, start); err != nil || !strings.Contains(string(start[:100]), `"values":[[1],[2],`) {
		t.Errorf("got %.100s: %v", start, err)
	}
	// The end of the test closes the connection, and waits until the server has ended the request.
}

// A learner without a leader answers reads at level auto from its own state.
func TestLevelAuto(t *testing.T) {
	withSites(t, whole.Options{Nodes: 2, Learners: 1}, func(t *testing.T, c *whole.Cluster, sites []site) {
		c.Node(1).Kill()
		run(t, sites[2], []step{
			{"GET", "/db/query?level=auto&q=SELECT+1", "", 200, `{"results":[{"columns":["1"],`},
			{"GET", "/db/query?q=SELECT+1+FROM+sqlite_schema", "", 503, "leader not found"},
		})
	})
}

// Every acknowledged write is executed once, through any node, while the leader changes.
func TestLeaderChanges(t *testing.T) {
	withSites(t, whole.Options{}, func(t *testing.T, c *whole.Cluster, sites []site) {
		run(t, sites[1], []step{{"POST", "/db/execute", `["CREATE TABLE log(n INTEGER)"]`, 200, `{"results":[{}]}`}})
		const writers, transfers = 3, 10
		var done atomic.Bool
		var writes [writers]int
		var running sync.WaitGroup
		for w := range writers {
			running.Go(func() {
				for ; !done.Load(); writes[w]++ {
					got := send(t, sites[w+1], "POST", "/db/execute", `["INSERT INTO log VALUES(1)", "INSERT INTO log VALUES(2)"]`)
					if got.status != 200 || strings.Contains(got.body, "error") {
						t.Errorf("write %d of %d: %d %s", writes[w], w, got.status, got.body)
						return
					}
				}
			})
		}
		for range transfers {
			time.Sleep(20 * time.Millisecond)
			c.Transfer()
		}
		done.Store(true)
		running.Wait()
		total := 0
		for _, n := range writes {
			total += 2 * n
		}
		want := fmt.Sprintf(`"values":[[%d]]`, total)
		for i := range writers {
			if got := send(t, sites[i+1], "POST", "/db/query", `["SELECT count(*) FROM log"]`).body; !strings.Contains(got, want) || slices.Contains(writes[:], 0) {
				t.Errorf("node %d: %s after writes %v", i+1, got, writes)
			}
		}
	})
}
