package httpapi_test

import (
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
	s := serve(t, db.Config{DiskSpace: space}, httpapi.Options{})
	token := s.control("user", "add", "shop")
	s.write(token, "default", "create table t(a)")
	used.Store(size - 1<<20)
	s.await("/readyz", bearer(token), http.StatusServiceUnavailable, "disk full")
	for _, path := range []string{"/db/execute", "/db/execute?transaction", "/db/execute?queue", "/db/request"} {
		s.expect("POST", path, with(token, `["insert into t values(1)"]`), http.StatusInsufficientStorage, "full")
	}
	s.expect("GET", "/db/query?q=select+count(*)+from+t", bearer(token), http.StatusOK, "[[0]]")
}
