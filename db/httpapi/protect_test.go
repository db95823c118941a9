package httpapi_test

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
)

// A page cannot reach the node under a name of its own (DNS rebinding).
func TestHost(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{Hosts: []string{"db.example.com"}})
	for host, status := range map[string]int{
		"localhost": 200, "LOCALHOST:4001": 200, "127.0.0.1:80": 200, "[::1]:4001": 200, "10.1.2.3": 200, "db.example.com": 200, "db.example.com.:4001": 200,
		"evil.example.com": 421, "127.0.0.1.example.com": 421, "db.example.com.evil": 421, "localhost.evil": 421,
	} {
		s.expect("GET", "/healthz", func(r *http.Request) { r.Host = host }, status, "")
	}
}

// headers adds headers to a request, given as name and value.
func headers(pairs ...string) func(*http.Request) {
	return func(r *http.Request) {
		for i := 0; i < len(pairs); i += 2 {
			r.Header.Set(pairs[i], pairs[i+1])
		}
	}
}

// Web pages of other origins cannot send requests that change something, and cannot read answers. One origin can be permitted.
func TestOrigins(t *testing.T) {
	const friend, stranger = "https://app.example.com", "https://evil.example.com"
	s := serve(t, db.Config{}, httpapi.Options{Origin: friend})
	token := s.control("user", "add", "shop")
	post := func(origin string) func(*http.Request) {
		return headers("Origin", origin, "Sec-Fetch-Site", "cross-site", "Content-Type", "application/json", "Authorization", "Bearer "+token, "Sql", "select 1")
	}
	s.expect("POST", "/sql", post(stranger), http.StatusForbidden, stranger)
	s.expect("POST", "/sql", post(friend), http.StatusOK, "1")
	for origin, want := range map[string]string{friend: friend, stranger: ""} {
		answer, _ := s.send("OPTIONS", "/sql", headers("Origin", origin, "Access-Control-Request-Method", "POST"))
		if got := answer.Header.Get("Access-Control-Allow-Origin"); got != want || answer.Header.Get("Access-Control-Allow-Credentials") != "" {
			t.Errorf("a preflight from %s: %s %v", origin, answer.Status, answer.Header)
		}
	}
	if _, err := httpapi.New(s.node, httpapi.Options{Origin: "app.example.com"}); err == nil {
		t.Error("an origin without a scheme is accepted")
	}
}

// All answers have the protective headers, also errors.
func TestProtectiveHeaders(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	for _, path := range []string{"/healthz", "/metrics", "/nothing"} {
		answer, _ := s.send("GET", path, nil)
		policy := answer.Header.Get("Content-Security-Policy")
		if !strings.Contains(policy, "default-src 'none'") || !strings.Contains(policy, "frame-ancestors 'none'") || strings.Contains(policy, "unsafe") ||
			answer.Header.Get("X-Content-Type-Options") != "nosniff" || answer.Header.Get("Referrer-Policy") != "no-referrer" {
			t.Errorf("%s: %v", path, answer.Header)
		}
	}
}

// Each limit of a request has its own answer, whether or not the client announces the size.
func TestRequestLimits(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	token := s.control("user", "add", "shop")
	failed := make(chan error, 1)
	s.api.RequireUser("/body", func(_ http.ResponseWriter, r *http.Request) {
		_, err := io.Copy(io.Discard, r.Body)
		failed <- err
	})
	s.send("POST", "/body", func(r *http.Request) {
		headers("Authorization", "Bearer "+token, "Content-Type", "application/json")(r)
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(make([]byte, httpapi.MaxBodyBytes+1))), -1
	})
	if err, limit := <-failed, (*http.MaxBytesError)(nil); !errors.As(err, &limit) {
		t.Errorf("reading a body without a length that is too large: %v", err)
	}
	const begin = "POST /body HTTP/1.1\r\nHost: localhost\r\n"
	var sending sync.WaitGroup
	for what, request := range map[string]struct {
		text   string
		status int
	}{
		"announcing a body that is too large": {fmt.Sprintf("%sContent-Type: application/json\r\nContent-Length: %d\r\n\r\n", begin, httpapi.MaxBodyBytes+1), http.StatusRequestEntityTooLarge},
		// The server waits only briefly for the body of a refused request.
		"a request without its body":    {begin + "Content-Length: 1000\r\n\r\n", http.StatusUnsupportedMediaType},
		"a health check without a host": {"GET /healthz HTTP/1.0\r\n\r\n", http.StatusOK},
		"the default check of HAProxy":  {"OPTIONS /readyz HTTP/1.0\r\n\r\n", http.StatusOK},
		"a header that is too large": {begin + "X: " + strings.Repeat("x", httpapi.MaxHeaderBytes) + "\r\n\r\n",
			http.StatusRequestHeaderFieldsTooLarge},
	} {
		sending.Go(func() {
			if status, err := s.sendText(request.text); status != request.status || err != nil {
				t.Errorf("%s: %d, %v", what, status, err)
			}
		})
	}
	sending.Wait()
	for range 20 { // more than may arrive at once
		s.expect("GET", "/db/query?q=select+length('"+strings.Repeat("x", 100_000)+"')+n",
			headers("Authorization", "Bearer "+token), http.StatusOK, "[[100000]]")
	}
	s.expect("GET", "/healthz", headers("X", strings.Repeat("x", httpapi.MaxHeaderBytes-1<<10)), http.StatusOK, "")
}

// sendText sends a text on a new connection and returns the status of the answer.
func (s *service) sendText(text string) (status int, err error) {
	conn, err := net.Dial("tcp", strings.TrimPrefix(s.url, "http://"))
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, text); err != nil {
		return 0, err
	}
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0, err
	}
	return answer.StatusCode, answer.Body.Close()
}
