package httpapi_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
)

// executemany of pyrqlite sends a transaction, and raises an error only for a status other than 200.
func TestRefusedRqliteRequests(t *testing.T) {
	s := serve(t, db.Config{MaxStatements: 3}, httpapi.Options{})
	writer, reader := s.control("user", "add", "shop"), s.control("user", "add", "report", "role=read")
	const insert = "insert into t values(1);"
	for _, c := range []struct {
		token, body string
		status      int
	}{
		{writer, "create table t(a)", http.StatusOK},
		{writer, strings.Repeat(insert+`","`, 3) + insert, http.StatusRequestEntityTooLarge},
		{reader, insert, http.StatusForbidden},
	} {
		s.expect("POST", "/db/execute?transaction", func(r *http.Request) {
			r.Header.Set("Authorization", "Bearer "+c.token)
			r.Body, r.ContentLength = io.NopCloser(strings.NewReader(`["`+c.body+`"]`)), -1
		}, c.status, "")
	}
	s.expect("GET", "/db/query?q=select+count(*)+from+t", headers("Authorization", "Bearer "+reader),
		http.StatusOK, "[[0]]")
}
