package rqlite_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/whole"
)

// scalar returns the step that expects one value from a query.
func scalar(query, kind, value string) step {
	return step{"POST", "/db/query", fmt.Sprintf(`["SELECT (%s) AS v"]`, query), http.StatusOK,
		fmt.Sprintf(`{"results":[{"columns":["v"],"types":[%q],"values":[[%s]]}]}`, kind, value)}
}

// The forms and the codes are those in the manual of rqlite 10.11.
func TestErrorFormats(t *testing.T) {
	t.Parallel()
	withSites(t, whole.Options{Nodes: 1}, func(t *testing.T, _ *whole.Cluster, sites []site) {
		const (
			violation = `["INSERT INTO account VALUES(-1)"]`
			message   = `"CHECK constraint failed: balance >= 0"`
			v1        = `"error":` + message
			v2        = `"error_v2":{"message":` + message + `,"sqlite":{"code":19,"extended_code":275}}`
		)
		run(t, sites[1], []step{
			{"POST", "/db/execute", `["CREATE TABLE account(balance CHECK(balance >= 0))"]`, 200, `{"results":[{}]}`},
			{"POST", "/db/execute", violation, 200, `{"results":[{` + v1 + "," + v2 + `}]}`},
			{"POST", "/db/request?transaction&errors=other", violation, 200, `{"results":[{` + v1 + "," + v2 + `}]}`},
			{"POST", "/db/execute?errors=v1", violation, 200, `{"results":[{` + v1 + `}]}`},
			{"POST", "/db/request?associative&errors=V2", violation, 200, `{"results":[{` + v2 + `}]}`},
			{"GET", "/db/query?errors=v2&q=SELECT+*+FROM+bar", "", 200,
				`{"results":[{"error_v2":{"message":"no such table: bar","sqlite":{"code":1,"extended_code":1}}}]}`},
			{"POST", "/db/load?errors=v2", "INSERT INTO account VALUES(-1)", 200, `{"results":[{` + v2 + `}]}`},
			// An error of the whole request is also that of a result, and has no code of SQLite.
			{"POST", "/db/request?errors=v2", `["BEGIN"]`, 200, `{"results":[{},{"error_v2":{"message":` +
				`"the request began a transaction and did not end it; ` +
				`it was rolled back: use the parameter transaction"}}],"error":"the `},
		})
		late := send(t, sites[1], "POST", "/db/query?errors=v2",
			`["SELECT abs(-9223372036854775807 - (value > 90000)) FROM generate_series(1, 100000)"]`)
		const want = `]],"error_v2":{"message":"integer overflow","sqlite":{"code":1,"extended_code":1}}}]}`
		if !strings.HasSuffix(strings.TrimSpace(late.body), want) {
			t.Errorf("a result that fails after its first rows ends with %s", late.body[max(0, len(late.body)-200):])
		}
	})
}

// An argument that rqlite would take for a blob is refused, and all others stay texts.
func TestHexArgument(t *testing.T) {
	t.Parallel()
	withSites(t, whole.Options{Nodes: 1}, func(t *testing.T, _ *whole.Cluster, sites []site) {
		steps := []step{{"POST", "/db/execute", `["CREATE TABLE t(id); INSERT INTO t VALUES(x'a1b2')"]`, 200, `{`}}
		for _, text := range []string{`x'a1b2'`, `X'A1B2'`, `X''`, ` x'00'\n`, `\u00a0x'00'`} {
			for _, body := range []string{
				`["DELETE FROM t", ["DELETE FROM t WHERE id <> ?", "%s"]]`,
				`[["DELETE FROM t WHERE id <> :id", {"id": "%s"}]]`,
			} {
				steps = append(steps, step{"POST", "/db/execute", fmt.Sprintf(body, text), 400, "the argument "})
			}
		}
		const texts = `{"results":[{"columns":["v"],"types":["text"],"values":[["%s"]]}]}`
		for _, text := range []string{`x'a1b'`, `x'zz'`, `x'`, `x'a1' b`, `a1b2`, `'a1'`, ``} {
			body := fmt.Sprintf(`[["SELECT ? AS v", "%s"]]`, text)
			steps = append(steps, step{"POST", "/db/query", body, 200, fmt.Sprintf(texts, text)})
		}
		const advised = `[["SELECT CAST(? AS TEXT) AS v", [88, 39, 39]]]`
		run(t, sites[1], append(steps, scalar("SELECT count(*) FROM t", "integer", "1"),
			step{"POST", "/db/query", advised, 200, fmt.Sprintf(texts, "X''")}))
	})
}

// A request that is sent again with its key, to any node, gets the first answer and writes nothing.
func TestIdempotencyKey(t *testing.T) {
	t.Parallel()
	withSites(t, whole.Options{}, func(t *testing.T, _ *whole.Cluster, sites []site) {
		const insert, header = `"INSERT INTO t VALUES(1)"`, "Idempotency-Key"
		run(t, sites[1], []step{{"POST", "/db/execute", `["CREATE TABLE t(x)"]`, 200, `{"results":[{}]}`}})
		total := 0
		for i, test := range []struct {
			path, body   string
			status, rows int
		}{
			{"/db/execute", `[` + insert + `]`, 200, 1},
			{"/db/execute", "INSERT INTO t VALUES(1); INSERT INTO t VALUES(2)", 200, 2},
			{"/db/execute", `["BEGIN; INSERT INTO t VALUES(1); COMMIT"]`, 200, 1},
			{"/db/execute?db_timeout=1m", `[["INSERT INTO t VALUES(?)", 1]]`, 200, 1},
			{"/db/execute?transaction", `[` + insert + `,` + insert + `]`, 200, 2},
			{"/db/execute?transaction", `["BEGIN",` + insert + `,"COMMIT"]`, 403, 0},
			{"/db/execute?transaction", `["PRAGMA foreign_keys=off",` + insert + `]`, 200, 1},
			{"/db/execute?transaction", `[` + insert + `,"INSERT INTO none VALUES(1)"]`, 200, 0},
			{"/db/execute?queue", `[` + insert + `,` + insert + `]`, 200, 2},
			{"/db/request", `["INSERT INTO t VALUES(random()) RETURNING x"]`, 200, 1},
			{"/db/request", `["INSERT INTO t VALUES(\"quoted\")"]`, 200, 1},
			{"/db/request?transaction", `[` + insert + `,"SELECT count(*) FROM t"]`, 200, 1},
			{"/db/request", `["SELECT 1", "SELECT 2"]`, 200, 0},
			{"/db/query", `["SELECT 1", "PRAGMA user_version"]`, 200, 0},
			{"/db/load", "BEGIN; INSERT INTO t VALUES(1); COMMIT;", 200, 1},
			{"/db/execute", `["BEGIN; SAVEPOINT a; INSERT INTO t VALUES(1); RELEASE a; COMMIT"]`, 200, 0},
			{"/db/request", `["INSERT INTO t VALUES(1); BEGIN; ROLLBACK"]`, 200, 0},
			{"/db/load", "SAVEPOINT a; SAVEPOINT b; INSERT INTO t VALUES(1); RELEASE a;", 200, 0},
			{"/db/execute", `[` + insert + `,` + insert + `]`, 400, 0},
			{"/db/request", `["BEGIN",` + insert + `,"COMMIT"]`, 400, 0},
			{"/db/request?queue", `["SELECT 1; INSERT INTO t VALUES(1)", "SELECT 1"]`, 400, 0},
		} {
			key := fmt.Sprint("key ", i)
			first := send(t, sites[1+i%3], "POST", test.path, test.body, header, key)
			again := send(t, sites[1+(i+1)%3], "POST", test.path, test.body, header, key)
			if first.status != test.status || again.status != test.status || again.body != first.body {
				t.Errorf("%+v: %d %s, and then %d %s", test, first.status, first.body, again.status, again.body)
			}
			total += test.rows
			run(t, sites[1], []step{scalar("SELECT count(*) FROM t", "integer", fmt.Sprint(total))})
		}
		for key, want := range map[string]string{"key 0": "used for another request", strings.Repeat("k", 513): "512"} {
			got := send(t, sites[1], "POST", "/db/execute", `["DELETE FROM t"]`, header, key)
			if !strings.Contains(got.body, want) {
				t.Errorf("the key %.10q: %s", key, got.body)
			}
		}
		got := send(t, sites[1], "POST", "/db/load", "SQLite format 3\x00"+strings.Repeat("\x00", 512), header, "file")
		if got.status != 400 || !strings.Contains(got.body, "send the file without the key") {
			t.Errorf("a SQLite file with a key gets %d %s", got.status, got.body)
		}
		run(t, sites[1], []step{scalar("SELECT count(*) FROM t", "integer", fmt.Sprint(total))})
	})
}

// In rqlite a temporary table lasts, so the statements that are meant for it must not reach a real one of its name.
func TestTemporaryTableUncoversNothing(t *testing.T) {
	t.Parallel()
	withSites(t, whole.Options{}, func(t *testing.T, _ *whole.Cluster, sites []site) {
		const create = `"CREATE TEMP TABLE t(x)",`
		run(t, sites[1], []step{{"POST", "/db/execute", `["CREATE TABLE t AS SELECT 1 AS x"]`, 200, `{"results":[{`}})
		for _, path := range []string{"/db/execute", "/db/request"} {
			for _, body := range []string{
				create + `"DELETE FROM t"`,
				`"BEGIN",` + create + `"COMMIT","DELETE FROM t"`,
				create + `"INSERT INTO none VALUES(1)","DELETE FROM t","DROP TABLE t"`,
			} {
				if got := send(t, sites[1], "POST", path, "["+body+"]"); !strings.Contains(got.body, "a temporary") {
					t.Errorf("%s at %s gets %s", body, path, got.body)
				}
				run(t, sites[1], []step{scalar("SELECT count(*) FROM t", "integer", "1")})
			}
		}
		for _, body := range []string{
			`["CREATE TEMP TABLE t(x UNIQUE); INSERT INTO t VALUES(1),(1)","DELETE FROM t"]`,
			`["BEGIN","CREATE TEMP TABLE t AS SELECT * FROM none","DELETE FROM t","COMMIT"]`,
		} {
			run(t, sites[1], []step{
				{"POST", "/db/execute", body, 200, `{"results":[{`},
				scalar("SELECT count(*) FROM t", "integer", "1"),
			})
		}
		run(t, sites[1], []step{
			{"POST", "/db/execute", `[` + create + `"DELETE FROM t","DROP TABLE t"]`, 200, `{"results":[{},`},
			scalar("SELECT count(*) FROM t", "integer", "1"),
			// Other errors stop nothing.
			{"POST", "/db/request", `["BEGIN","CREATE TEMP TABLE s(x)","wrong","COMMIT","wrong","DELETE FROM t"]`,
				200, `{"results":[{`},
			scalar("SELECT count(*) FROM t", "integer", "0"),
		})
	})
}

// The members of a JSON object have no order, so a retry may name its arguments in another one.
func TestKeyWithNamedArguments(t *testing.T) {
	t.Parallel()
	withSites(t, whole.Options{Nodes: 1}, func(t *testing.T, _ *whole.Cluster, sites []site) {
		run(t, sites[1], []step{{"POST", "/db/execute", `["CREATE TABLE t(x)"]`, 200, `{"results":[{}]}`}})
		for _, test := range []struct{ arguments, want string }{
			{`{"c": "C", "a": "A", "b": "B"}, "D"`, `"rows_affected":1`},
			{`{"a": "A", "b": "B", "c": "C"}, "D"`, `"rows_affected":1`},
			{`"D", {"b": "X", "c": "C"}, {"a": "A", "b": "B"}`, `"rows_affected":1`},
			{`{"c": "A", "a": "B", "b": "C"}, "D"`, "used for another request"},
		} {
			body := `[["INSERT INTO t VALUES(:a || :b || :c || ?)", ` + test.arguments + `]]`
			got := send(t, sites[1], "POST", "/db/execute", body, "Idempotency-Key", "k")
			if !strings.Contains(got.body, test.want) {
				t.Errorf("%s: %s", test.arguments, got.body)
			}
		}
		run(t, sites[1], []step{scalar("SELECT group_concat(x) FROM t", "text", `"ABCD"`)})
	})
}
