package httpapi_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience limits each wait of a test. It is much longer than any of them takes.
const patience = 20 * time.Second

// service is a cluster of one node with its API on a real socket.
type service struct {
	*testing.T
	node  *db.Node
	admin *driver.Conn
	api   *httpapi.API
	url   string
	log   *syncBuffer
	data  string // the node's directory
}

// syncBuffer collects the log of a node.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *syncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

func serve(t *testing.T, config db.Config, o httpapi.Options) *service {
	t.Helper()
	config.Data, config.Listen = t.TempDir(), "127.0.0.1:0"
	log := new(syncBuffer)
	config.Logger = slog.New(slog.NewTextHandler(io.MultiWriter(log, t.Output()), nil))
	node, err := db.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closed(t, node.Close) })
	connector := node.Connector()
	t.Cleanup(func() { connector.Close() })
	admin, err := connector.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	s := &service{T: t, node: node, admin: admin, log: log, data: config.Data}
	if s.api, err = httpapi.New(node, o); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.api.Close() })
	s.serveSQL()
	s.url = "http://" + listen(t, s.api, httpapi.ServerConfig{Certificate: node.Certificate, Logger: config.Logger})
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	node.SetHTTPAddress(s.url)
	return s
}

// listen serves a handler until the end of the test, and returns the address.
func listen(t *testing.T, handler http.Handler, config httpapi.ServerConfig) string {
	t.Helper()
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, err := httpapi.Serve(socket, handler, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closed(t, server.Close) })
	return socket.Addr().String()
}

func closed(t *testing.T, end func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := end(ctx); err != nil {
		t.Error(err)
	}
}

// control executes a control verb as administrator and returns the first value of its result.
func (s *service) control(verb string, args ...string) string {
	s.Helper()
	results, err := s.admin.Control(s.Context(), verb, args...)
	if err != nil {
		s.Fatalf("%s %v: %v", verb, args, err)
	}
	value := ""
	for results.NextResult() {
		for results.Next() {
			value = fmt.Sprint(results.Row()[0])
		}
	}
	if err := results.Err(); err != nil {
		s.Fatalf("%s %v: %v", verb, args, err)
	}
	return value
}

// request sends a request and returns the response, whose body the caller must close. edit may be nil.
func (s *service) request(method, path string, edit func(*http.Request)) *http.Response {
	s.Helper()
	r, err := http.NewRequestWithContext(s.Context(), method, s.url+path, nil)
	if err != nil {
		s.Fatal(err)
	}
	if edit != nil {
		edit(r)
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		s.Fatal(err)
	}
	return answer
}

// send is like request, but reads the body.
func (s *service) send(method, path string, edit func(*http.Request)) (*http.Response, string) {
	s.Helper()
	answer := s.request(method, path, edit)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		s.Fatal(err)
	}
	return answer, string(body)
}

// expect sends a request and compares the status and a part of the body.
func (s *service) expect(method, path string, edit func(*http.Request), status int, part string) {
	s.Helper()
	if answer, body := s.send(method, path, edit); answer.StatusCode != status || !strings.Contains(body, part) {
		s.Errorf("%s %s: %s: %s; want %d and %q", method, path, answer.Status, body, status, part)
	}
}

// bearer adds a token to a request.
func bearer(token string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }
}

// eventually repeats try until it succeeds.
func eventually(t testing.TB, within time.Duration, try func() error) {
	t.Helper()
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	over := time.After(within)
	for {
		err := try()
		if err == nil {
			return
		}
		select {
		case <-ticker.C:
		case <-over:
			t.Fatal(err)
		}
	}
}

// await repeats a GET request until its response has a status and a part of the body.
func (s *service) await(path string, edit func(*http.Request), status int, part string) {
	s.Helper()
	eventually(s, patience, func() error {
		if answer, body := s.send("GET", path, edit); answer.StatusCode != status || !strings.Contains(body, part) {
			return fmt.Errorf("%s: %s: %s; want %d and %q", path, answer.Status, body, status, part)
		}
		return nil
	})
}

// The health checks need no token. A node with a full disk is not ready, and only users learn the reason.
func TestHealth(t *testing.T) {
	var free atomic.Int64
	free.Store(10 << 30)
	s := serve(t, db.Machine{DiskSpace: func() (int64, int64, error) { return free.Load(), 20 << 30, nil }}.Apply(db.Config{}), httpapi.Options{})
	s.expect("GET", "/healthz", nil, http.StatusOK, "ok")
	s.await("/readyz", nil, http.StatusOK, "ready")
	token := s.control("user", "add", "probe", "role=read")
	free.Store(1 << 20)
	s.await("/readyz", bearer(token), http.StatusServiceUnavailable, "disk full")
	if _, body := s.send("GET", "/readyz", nil); body != "not ready\n" {
		t.Errorf("a client without a token learns: %s", body)
	}
	s.expect("GET", "/readyz", bearer("secret"), http.StatusUnauthorized, "rsqld user add")
	s.expect("GET", "/healthz", nil, http.StatusOK, "ok")
}
