package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
)

// executemany of pyrqlite sends a transaction, and raises an error only for a status other than 200. Other clients
// read only the results.
func TestRefusedRqliteRequests(t *testing.T) {
	s := serve(t, db.Config{MaxStatements: 3}, httpapi.Options{})
	writer, reader := s.control("user", "add", "shop"), s.control("user", "add", "report", "role=read")
	const insert, failed = "insert into t values(1);", `{"results":[{"error":"`
	for _, c := range []struct {
		token, body string
		status      int
		answer      string
	}{
		{writer, "create table t(a)", http.StatusOK, `{"results":[{}]}`},
		{writer, strings.Repeat(insert+`","`, 3) + insert, http.StatusRequestEntityTooLarge, failed},
		{reader, insert, http.StatusForbidden, failed},
	} {
		s.expect("POST", "/db/execute?transaction", func(r *http.Request) {
			r.Header.Set("Authorization", "Bearer "+c.token)
			r.Body, r.ContentLength = io.NopCloser(strings.NewReader(`["`+c.body+`"]`)), -1
		}, c.status, c.answer)
	}
	s.expect("GET", "/db/query?q=select+count(*)+from+t", headers("Authorization", "Bearer "+reader),
		http.StatusOK, "[[0]]")
}

func TestRqliteWriteWithFullDisk(t *testing.T) {
	var used atomic.Int64
	const size = 20 << 30
	space := func() (int64, int64, error) { return size - used.Load(), size, nil }
	s := serve(t, db.Machine{DiskSpace: space}.Apply(db.Config{}), httpapi.Options{})
	token := s.control("user", "add", "shop")
	s.write(token, "default", "create table t(a)")
	used.Store(size - 1<<20)
	s.await("/readyz", bearer(token), http.StatusServiceUnavailable, "disk full")
	for _, path := range []string{"/db/execute", "/db/execute?transaction", "/db/execute?queue", "/db/request"} {
		s.expect("POST", path, with(token, `["insert into t values(1)"]`), http.StatusInsufficientStorage, "full")
	}
	s.expect("GET", "/db/query?q=select+count(*)+from+t", bearer(token), http.StatusOK, "[[0]]")
}

// No text reaches the database with U+FFFD in place of what the client has sent.
func TestTextsThatAreNotUnicode(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	token := s.control("user", "add", "shop")
	s.write(token, "default", "create table t(a)")
	for path, body := range map[string]string{
		"/db/execute":  `[["insert into t values(?)", "%s"]]`,
		"/db/request":  `["insert into t values('%s')"]`,
		"/v1/execute":  `{"stmt":{"sql":"insert into t values('%s')"}}`,
		"/v2/pipeline": `{"requests":[{"type":"execute","stmt":{"sql":"insert into t values(?)","args":[{"type":"text","value":"%s"}]}}]}`,
	} {
		s.expect("POST", path, with(token, fmt.Sprintf(body, "Z\xfcrich")), http.StatusBadRequest, "not valid UTF-8")
		s.expect("POST", path, with(token, fmt.Sprintf(body, `a\ud83d`)), http.StatusBadRequest, "half of a surrogate pair")
		s.expect("POST", path, with(token, fmt.Sprintf(body, `\ud83d\ude00`)), http.StatusOK, "")
	}
	s.expect("GET", "/db/query?q=select+unicode(a),count(*)+from+t+group+by+a", bearer(token), http.StatusOK, "[[128512,4]]")
}

// pyrqlite does not read the body of an error. If its connection remained, it would send its next write twice.
func TestRqliteErrorEndsConnection(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	token := s.control("user", "add", "shop")
	for _, c := range []struct {
		path, token, body string
		ends              bool
	}{
		{"/db/execute", token, `["create table t(a)"]`, false},
		{"/db/execute", token, `["insert into missing values(1)"]`, false},
		{"/db/execute", token, `["pragma foreign_keys=off"]`, true},
		{"/db/execute", "wrong", `["select 1"]`, true},
		{"/v1/execute", token, `{`, false},
	} {
		if answer, body := s.post(c.path, c.token, c.body); answer.Close != c.ends {
			t.Errorf("%+v: %s %s, and the connection ends: %t", c, answer.Status, body, answer.Close)
		}
	}
}
