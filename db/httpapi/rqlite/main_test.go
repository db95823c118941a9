package rqlite_test

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi/rqlite"
	"github.com/rsqld/rsqld/testcluster"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience limits each test. It is much longer than any of them takes.
const patience = time.Minute

// start starts a cluster with a server of the API for each node.
func start(t testing.TB, nodes int) (context.Context, *testcluster.Cluster) {
	t.Helper()
	return startWith(t, testcluster.Config{Nodes: nodes})
}

func startWith(t testing.TB, config testcluster.Config) (context.Context, *testcluster.Cluster) {
	t.Helper()
	config.Dir, config.Seed = t.TempDir(), 1
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	c, err := testcluster.Start(ctx, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	for i := 1; i <= c.Size(); i++ {
		serve(t, c.Node(i).Connector(), c.Node(i).HTTPListener())
	}
	return ctx, c
}

// serve starts a server. Each request has a new session of a connector, which the end of the test closes.
func serve(t testing.TB, connector *driver.Connector, listener net.Listener) {
	t.Helper()
	server := httptest.NewUnstartedServer(rqlite.New(rqlite.Options{
		Logger: slog.New(slog.DiscardHandler), TempDir: t.TempDir(),
		Session: func(r *http.Request) (*driver.Conn, func(bool), error) {
			conn, err := connector.Open(r.Context())
			return conn, func(bool) { conn.Close() }, err
		},
	}))
	server.Listener.Close()
	server.Listener = listener
	server.Start()
	t.Cleanup(func() {
		server.Close()
		connector.Close()
	})
}

// answer is what a client receives.
type answer struct {
	status int
	header http.Header
	body   string
}

// send sends a request to a node. A body that is not JSON is sent as text. Redirects are not followed.
func send(t testing.TB, ctx context.Context, address, method, path, body string) answer {
	t.Helper()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+address+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "text/plain")
	if strings.HasPrefix(body, "[") || strings.HasPrefix(body, "{") {
		request.Header.Set("Content-Type", "application/json")
	}
	response, err := new(http.Transport).RoundTrip(request)
	if err != nil {
		t.Fatalf("%s %s: %v", method, path, err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, path, err)
	}
	return answer{response.StatusCode, response.Header, string(text)}
}
