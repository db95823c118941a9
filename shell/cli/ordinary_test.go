package cli

import (
	"cmp"
	"compress/gzip"
	"context"
	"database/sql"
	_ "embed"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/testcluster"
)

//go:embed testdata/ordinary.sql
var ordinarySQL string

// The database shop-eu is the ordinary one after this statement.
const secondSQL = `UPDATE Customers SET zip = 'EU' WHERE id = 1;`

// shop is a cluster with the ordinary database, a second one, an archive and a writer.
type shop struct {
	operator
	api *httpapi.API
	// names contains the values of $NAME in steps.
	names map[string]string
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openShop(t *testing.T) shop {
	store := t.TempDir()
	c, err := testcluster.Start(t.Context(), testcluster.Config{
		Nodes: 1, Dir: t.TempDir(), Archive: archive.Directory(store), ElectionTimeout: 2 * time.Second,
	})
	noError(t, err)
	t.Cleanup(func() { noError(t, c.Close()) })
	api, err := httpapi.New(c.Node(1), httpapi.Options{})
	noError(t, err)
	t.Cleanup(func() { noError(t, api.Close()) })
	s := shop{operator{t, c}, api, map[string]string{"ARCHIVE": fileURL(store)}}
	s.names["TOKEN"] = strings.TrimSpace(s.do("rsqld user add owner --role admin"))
	s.names["DSN"] = "rsqld://" + s.names["TOKEN"] + "@" + c.Address(1)
	s.do("rsqld set changes.keep=1h", "rsqld database create shop-eu", "rsqld archive snapshot")
	s.names["EMPTY"] = s.index()
	s.do(ordinarySQL)
	s.startWriter()
	s.do(".use shop-eu\n" + ordinarySQL)
	s.names["EQUAL"] = s.index() // both databases have the same rows
	// The cluster's time has milliseconds, so this moment must not share one with a write to shop-eu.
	moment := <-time.After(2 * time.Millisecond)
	s.names["TIME"] = moment.UTC().Format(time.RFC3339Nano)
	<-time.After(2 * time.Millisecond)
	s.do(".use shop-eu\n"+secondSQL, "rsqld archive snapshot")
	return s
}

// index returns a log index that follows all earlier steps.
func (s shop) index() string {
	return regexp.MustCompile(`"raft_index":(\d+)`).FindStringSubmatch(
		s.do(`POST /db/execute?raft_index ["pragma user_version=0"]`))[1]
}

func (s shop) startWriter() {
	pool, err := sql.Open("rsqld", s.names["DSN"])
	noError(s.T, err)
	var writer sync.WaitGroup
	s.Cleanup(func() { writer.Wait(); noError(s.T, pool.Close()) })
	writer.Go(func() {
		for pace := time.Tick(10 * time.Millisecond); s.Context().Err() == nil; <-pace {
			const transfer = "BEGIN; INSERT INTO busy_debits VALUES(1); INSERT INTO busy_credits VALUES(1); COMMIT"
			if _, err := pool.Exec(transfer); err != nil {
				s.Errorf("the writer: %v", err)
				return
			}
		}
	})
}

// do performs steps, and returns the output of the last one. The first word selects the kind of a step:
//
//	rsqld ARGUMENTS                   a command; with ! before it, one that fails, whose output includes stderr
//	GET|POST URL [NAME:VALUE] [BODY]  an HTTP request, with an optional header
//	go /DATABASE?KEYS SQL             a query of database/sql
//	write FILE CONTENT, read FILE     a file in the working directory
//
// Any other step is a script for the shell, which begins in the mode list.
func (s shop) do(steps ...string) (output string) {
	s.Helper()
	for _, step := range steps {
		step = os.Expand(step, func(name string) string { return cmp.Or(s.names[name], "$"+name) })
		kind, arguments, _ := strings.Cut(step, " ")
		first, rest, _ := strings.Cut(arguments, " ")
		switch kind {
		case "rsqld":
			output, _ = s.must(arguments)
		case "!rsqld":
			output = s.command(arguments).output(s.T, exitFailed)
		case "GET", "POST":
			output = s.request(kind, first, rest)
		case "go":
			output = s.query(first, rest)
		case "write":
			writeFile(s.T, ".", first, rest)
		case "read":
			content, err := os.ReadFile(first)
			noError(s.T, err)
			output = string(content)
		default:
			w := s.command("sql")
			w.Stdin = strings.NewReader(step)
			w.output(s.T, 0)
			output = w.out.String()
		}
	}
	return output
}

// feedRecorder ends a change feed at the last table of the ordinary database.
type feedRecorder struct {
	*httptest.ResponseRecorder
	end func()
}

func (r feedRecorder) Flush() {
	if strings.Contains(r.Body.String(), `"sql":"CREATE TABLE busy_credits`) {
		r.end()
	}
}

func (s shop) request(method, url, body string) string {
	header := http.Header{"Authorization": {"Bearer " + s.names["TOKEN"]}}
	if m := regexp.MustCompile(`^([\w-]+):(\S+) ?`).FindStringSubmatch(body); m != nil {
		header.Set(m[1], m[2])
		body = body[len(m[0]):]
	}
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	r := httptest.NewRequestWithContext(ctx, method, "http://localhost"+url, strings.NewReader(body))
	r.Header = header
	w := feedRecorder{httptest.NewRecorder(), cancel}
	if s.api.ServeHTTP(w, r); w.Code != http.StatusOK {
		s.Fatalf("%s has status %d: %s", url, w.Code, w.Body)
	}
	return w.Body.String()
}

// query returns the scan type and the value of a query's only result. A parameter is noon UTC on a leap day.
func (s shop) query(path, query string) string {
	pool, err := sql.Open("rsqld", s.names["DSN"]+path)
	noError(s.T, err)
	defer pool.Close()
	noon := time.Date(2024, 2, 29, 13, 0, 0, 0, time.FixedZone("CET", 3600))
	tx, err := pool.Begin()
	noError(s.T, err)
	rows, err := tx.Query(query, slices.Repeat([]any{noon}, strings.Count(query, "?"))...)
	noError(s.T, err)
	types, err := rows.ColumnTypes()
	noError(s.T, err)
	var value any
	for rows.Next() {
		noError(s.T, rows.Scan(&value))
	}
	noError(s.T, cmp.Or(rows.Err(), tx.Commit()))
	return fmt.Sprintf("%v %v", types[0].ScanType(), value)
}

// plainSQLite opens a SQLite file or executes a script, without a node.
func plainSQLite(t *testing.T, content string) *sqlite.Conn {
	t.Helper()
	dir := t.TempDir()
	if strings.HasPrefix(content, "SQLite format 3") {
		writeFile(t, dir, "plain.db", content)
		content = ""
	}
	conn, err := sqlite.Open(filepath.Join(dir, "plain.db"), sqlite.Options{Create: true})
	noError(t, err)
	t.Cleanup(func() { noError(t, conn.Close()) })
	noError(t, conn.Exec("PRAGMA synchronous=off;"+content))
	return conn
}

// firstColumn returns the first value of each row.
func firstColumn(t *testing.T, conn *sqlite.Conn, query string) (values []string) {
	t.Helper()
	stmt, err := conn.Internal(query)
	noError(t, err)
	defer stmt.Release()
	for {
		more, err := stmt.Step()
		if noError(t, err); !more {
			return values
		}
		values = append(values, stmt.ColumnText(0))
	}
}

// contentOf describes the named tables and views, or all of them, with their indexes, triggers and rows. It leaves out
// the rows of the writer.
func contentOf(t *testing.T, conn *sqlite.Conn, names []string) string {
	t.Helper()
	var lines []string
	for _, name := range firstColumn(t, conn,
		`SELECT name FROM pragma_table_list WHERE type <> 'shadow' AND name NOT LIKE 'sqlite%' ORDER BY 1`) {
		if names != nil && !slices.Contains(names, name) {
			continue
		}
		columns := firstColumn(t, conn,
			`SELECT format('quote("%w")', name) FROM pragma_table_xinfo('`+name+`') WHERE hidden <> 1`)
		rows := "SELECT " + strings.Join(columns, "||','||") + " FROM " + sqltext.QuoteName(name) + " ORDER BY 1"
		switch name {
		case "busy_debits", "busy_credits":
			rows = "SELECT count(*) - (SELECT count(*) FROM busy_credits) FROM busy_debits"
		case "help_pages", "name_search":
			lines = append(lines, firstColumn(t, conn, "SELECT rowid FROM "+name+"('creme OR zoe')")...)
		}
		lines = slices.Concat(lines, firstColumn(t, conn, rows), firstColumn(t, conn,
			"SELECT sql FROM sqlite_schema WHERE tbl_name = '"+name+"' COLLATE NOCASE AND sql NOTNULL ORDER BY name"))
	}
	return strings.Join(lines, "\n")
}

// An expectation checks the output of a step.
type expectation func(t *testing.T, output string)

func exactly(want string) expectation {
	return func(t *testing.T, got string) {
		if got = strings.TrimSuffix(got, "\n"); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

func containing(parts ...string) expectation {
	return func(t *testing.T, got string) { mustContain(t, got, parts...) }
}

// copyAfter expects a backup or a dump of what plain SQLite has after the ordinary script and further statements. With
// names, it must contain these tables and views, and no others.
func copyAfter(statements string, names ...string) expectation {
	return func(t *testing.T, got string) {
		want := contentOf(t, plainSQLite(t, ordinarySQL+statements), names)
		exactly(want)(t, contentOf(t, plainSQLite(t, got), nil))
	}
}

func copyOf(names ...string) expectation { return copyAfter("", names...) }

func gzipped(then expectation) expectation {
	return func(t *testing.T, got string) {
		reader, err := gzip.NewReader(strings.NewReader(got))
		noError(t, err)
		content, err := io.ReadAll(reader)
		noError(t, err)
		then(t, string(content))
	}
}

// changesTo expects a feed whose changes leave these rows, in this order.
func changesTo(rows ...string) expectation {
	return func(t *testing.T, feed string) {
		var got []string
		for _, m := range regexp.MustCompile(`"after":(.*),"last"`).FindAllStringSubmatch(feed, -1) {
			got = append(got, m[1])
		}
		exactly(strings.Join(rows, "\n"))(t, strings.Join(got, "\n"))
	}
}
