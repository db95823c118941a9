package httpapi_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi"
)

// serveSQL adds a handler at /sql that executes the header Sql in the session of the user, and answers with the node's session
// id and the first value.
func (s *service) serveSQL() {
	s.api.RequireUser("/sql", func(w http.ResponseWriter, r *http.Request) {
		conn, release, err := s.api.Session(r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		results, err := conn.Execute(r.Context(), driver.Request{SQL: r.Header.Get("Sql")})
		value := any(nil)
		for err == nil && results.NextResult() {
			for results.Next() {
				value = results.Row()[0]
			}
		}
		if err == nil {
			err = errors.Join(results.Err(), results.Close())
		}
		release(err == nil)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		fmt.Fprintf(w, "%p %v", conn, value)
	})
}

// statement adds a token and a statement to a request.
func statement(token, sql string) func(*http.Request) {
	return func(r *http.Request) {
		bearer(token)(r)
		r.Header.Set("Sql", sql)
	}
}

// A request has exactly the rights of the user whose token it contains. Requests of a user share sessions, and two users never
// do. Nothing of a request remains for the next one. A user who loses a right loses the idle sessions too.
func TestSessions(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	writer, reader := s.control("user", "add", "shop"), s.control("user", "add", "reports", "role=read")
	run := func(token, sql string) (session, value string) {
		t.Helper()
		answer, body := s.send("GET", "/sql", statement(token, sql))
		if answer.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s: %s", sql, answer.Status, body)
		}
		session, value, _ = strings.Cut(body, " ")
		return session, value
	}
	run(writer, "create table t(a)")
	first, _ := run(writer, "insert into t values(7)")
	second, value := run(writer, "select last_insert_rowid()")
	if first != second || value != "0" {
		t.Errorf("the second request uses session %s and sees rowid %s; the first one used %s", second, value, first)
	}
	if third, value := run(reader, "select a from t"); third == first || value != "7" {
		t.Errorf("another user receives %s in session %s, that of the first one is %s", value, third, first)
	}
	s.expect("GET", "/sql", statement(reader, "delete from t"), http.StatusBadRequest, "role read of reports may not write")
	run(writer, "begin")
	run(writer, "insert into t values(8)")
	if _, value := run(reader, "select count(*) from t"); value != "2" {
		t.Errorf("a request ran in the transaction of the one before it: %s rows", value)
	}
	s.control("user", "set", "shop", "disabled=true")
	if answer, _ := s.send("GET", "/sql", statement(writer, "select 1")); answer.StatusCode == http.StatusOK {
		t.Error("a disabled user reads")
	}
	s.eventuallyUnauthorized(writer, "disabled")
}

// eventuallyUnauthorized waits until the node has ended the sessions of a token, and a new one is refused for a reason.
func (s *service) eventuallyUnauthorized(token, reason string) {
	s.Helper()
	s.await("/sql", statement(token, "select 1"), http.StatusUnauthorized, reason)
}

// A token that expires ends the idle sessions of its user.
func TestExpiry(t *testing.T) {
	var ahead atomic.Int64
	clock := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	s := serve(t, db.Machine{Clock: clock}.Apply(db.Config{}), httpapi.Options{})
	token := s.control("user", "add", "guest", "ttl=1h")
	s.expect("GET", "/sql", statement(token, "select 1"), http.StatusOK, "1")
	ahead.Store(int64(time.Hour))
	s.eventuallyUnauthorized(token, "expired")
}

// Each way to send a wrong credential has an error with the solution.
func TestCredentials(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	token := s.control("user", "add", "shop")
	basic := func(user, password string) func(*http.Request) {
		return func(r *http.Request) {
			r.SetBasicAuth(user, password)
			r.Header.Set("Sql", "select 1")
		}
	}
	s.expect("GET", "/sql", basic("shop", token), http.StatusOK, "1")
	s.expect("GET", "/sql", basic("shop", strings.Split(token, "_")[3]), http.StatusOK, "1")
	s.expect("GET", "/sql", basic("shop", strings.Repeat("a", 26)), http.StatusUnauthorized, "rsqld user token")
	s.expect("GET", "/sql", basic("other", token), http.StatusUnauthorized, "belongs to another user")
	s.expect("GET", "/sql", nil, http.StatusUnauthorized, "rsqld user add")
	s.expect("GET", "/sql", bearer("rsqld_shop"), http.StatusUnauthorized, "was it copied completely")
	s.expect("GET", "/sql", func(r *http.Request) { r.Header.Set("Authorization", "Digest x") }, http.StatusUnauthorized, "Bearer")
	s.expect("POST", "/sql", bearer(token), http.StatusUnsupportedMediaType, "send application/json")
	s.control("user", "revoke", "shop")
	s.eventuallyUnauthorized(token, "rsqld user token")
	s.eventuallyUnauthorized(token, "limit failed_logins")
	if answer, _ := s.send("GET", "/sql", nil); answer.Header.Get("WWW-Authenticate") != `Bearer realm="rsqld"` {
		t.Errorf("the challenge is %v", answer.Header)
	}
}
