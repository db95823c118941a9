package hrana_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi/internal/hrana"
	"github.com/rsqld/rsqld/testcluster/whole"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience limits each wait of a test. It is much longer than any of them takes.
const patience = 20 * time.Second

// roomHeader limits the memory for the response to a request, in bytes.
const roomHeader = "Test-Room"

// servers are the HTTP servers of a cluster.
type servers struct {
	cluster *whole.Cluster
	http    []*httptest.Server
	client  *http.Client
	// sessions is the number of sessions that the handlers have not returned.
	sessions atomic.Int64
}

// withServers runs a test in virtual time on a cluster with an HTTP server for each node.
func withServers(t *testing.T, nodes int, test func(*testing.T, *servers)) {
	t.Helper()
	withStreamIdle(t, nodes, 0, test)
}

// withStreamIdle is withServers with a duration after which idle streams end.
func withStreamIdle(t *testing.T, nodes int, idle time.Duration, test func(*testing.T, *servers)) {
	t.Helper()
	whole.Start(t, whole.Options{Nodes: nodes}, func(c *whole.Cluster) {
		s := &servers{cluster: c, client: &http.Client{Transport: c.HTTPTransport()}}
		for _, n := range c.Nodes() {
			s.http = append(s.http, n.Serve(s.handler(n, idle)))
		}
		test(c.T, s)
	})
}

// start starts a cluster in real time, whose HTTP servers have real sockets.
func start(t *testing.T, nodes int) *servers { return startWith(t, nodes, 0) }

// startWith is start with a duration after which idle streams end.
func startWith(t *testing.T, nodes int, idle time.Duration) *servers {
	t.Helper()
	s := &servers{client: &http.Client{Transport: &http.Transport{}}}
	t.Cleanup(s.client.CloseIdleConnections)
	whole.Start(t, whole.Options{Nodes: nodes, RealTime: true}, func(c *whole.Cluster) {
		s.cluster = c
		for _, n := range c.Nodes() {
			server := httptest.NewServer(s.handler(n, idle))
			t.Cleanup(server.Close)
			s.http = append(s.http, server)
		}
	})
	return s
}

// handler returns the handler of a node. The header Authorization is the name of the user.
func (s *servers) handler(n *whole.Node, streamIdle time.Duration) http.Handler {
	connector := n.DB().Connector()
	s.cluster.Cleanup(func() { connector.Close() })
	idle := make(chan *driver.Conn, 8)
	return hrana.New(hrana.Options{
		Applied: n.DB().AppliedIndex,
		Session: func(r *http.Request) (*driver.Conn, func(bool), error) {
			release := func(conn *driver.Conn) func(bool) {
				s.sessions.Add(1)
				return func(reuse bool) {
					s.sessions.Add(-1)
					if reuse {
						select {
						case idle <- conn:
							return
						default:
						}
					}
					conn.Close()
				}
			}
			select {
			case conn := <-idle:
				return conn, release(conn), nil
			default:
			}
			conn, err := connector.Open(r.Context())
			if err != nil {
				return nil, nil, err
			}
			return conn, release(conn), nil
		},
		User: func(r *http.Request) string { return r.Header.Get("Authorization") },
		Hold: func(r *http.Request, size int) error {
			if room, err := strconv.Atoi(r.Header.Get(roomHeader)); err == nil && size > room {
				return errors.New("no room")
			}
			return nil
		},
		Node: uint64(n.DB().ID()),
		Peer: func(_ context.Context, node uint64) (*url.URL, http.RoundTripper) {
			for i, server := range s.http {
				if n := s.cluster.Node(i + 1).DB(); n != nil && uint64(n.ID()) == node {
					u, _ := url.Parse(server.URL)
					return u, s.client.Transport
				}
			}
			return nil, nil
		},
		StreamIdle: streamIdle,
		Logger:     slog.New(slog.DiscardHandler),
	})
}

// answer is the response to a request.
type answer struct {
	status int
	body   string
	header http.Header
}

// post sends a request to the i-th node. headers are pairs of a name and a value.
func (s *servers) post(t testing.TB, i int, path, body string, headers ...string) answer {
	t.Helper()
	a, err := s.try(t.Context(), i, path, body, headers...)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// pipeline is like post, for /v2/pipeline.
func (s *servers) pipeline(t testing.TB, i int, body string, headers ...string) answer {
	t.Helper()
	return s.post(t, i, "/v2/pipeline", body, headers...)
}

// expect compares the status and a part of the body.
func (a answer) expect(t testing.TB, status int, part string) {
	t.Helper()
	if a.status != status || !strings.Contains(a.body, part) {
		t.Errorf("got %d %.1000s, want %d and %q", a.status, a.body, status, part)
	}
}

func (s *servers) try(ctx context.Context, i int, path, body string, headers ...string) (a answer, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.http[i-1].URL+path, strings.NewReader(body))
	if err != nil {
		return a, err
	}
	r.Header.Set("Content-Type", "application/json")
	for j := 0; j < len(headers); j += 2 {
		r.Header.Set(headers[j], headers[j+1])
	}
	response, err := s.client.Do(r)
	if err != nil {
		return a, err
	}
	defer response.Body.Close()
	received, err := io.ReadAll(response.Body)
	return answer{response.StatusCode, string(bytes.TrimSpace(received)), response.Header}, err
}

// expectRows compares the number of rows in the table t, as the i-th node reads it.
func (s *servers) expectRows(t testing.TB, i, rows int) {
	t.Helper()
	s.pipeline(t, i, executeBody("select count(*) from t")).expect(t, http.StatusOK, fmt.Sprintf(`"value":"%d"`, rows))
}

// cursorOf returns the body of a cursor that executes statements. The stream token may be empty.
func cursorOf(token string, statements ...string) string {
	var steps []string
	for _, sql := range statements {
		steps = append(steps, fmt.Sprintf(`{"stmt":{"sql":%q}}`, sql))
	}
	return `{"baton":"` + token + `","batch":{"steps":[` + strings.Join(steps, ",") + `]}}`
}

// executeBody returns the body of a pipeline that executes statements and closes the stream.
func executeBody(statements ...string) string {
	var requests []string
	for _, sql := range statements {
		requests = append(requests, fmt.Sprintf(`{"type":"execute","stmt":{"sql":%q}}`, sql))
	}
	return `{"requests":[` + strings.Join(append(requests, `{"type":"close"}`), ",") + `]}`
}

// control executes an administrative command at the first node.
func (s *servers) control(ctx context.Context, verb string, args ...string) error {
	connector := s.cluster.Node(1).DB().Connector()
	defer connector.Close()
	conn, err := connector.Open(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	results, err := conn.Control(ctx, verb, args...)
	if err != nil {
		return err
	}
	return results.Close()
}
