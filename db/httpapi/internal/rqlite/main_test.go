package rqlite_test

import (
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi/internal/rqlite"
	"github.com/rsqld/rsqld/testcluster/whole"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// site is the API of one node.
type site struct {
	address   string
	transport http.RoundTripper
}

// withSites runs a test on a cluster. sites has the API of each node at its number.
func withSites(t *testing.T, o whole.Options, test func(t *testing.T, c *whole.Cluster, sites []site)) {
	t.Helper()
	whole.Start(t, o, func(c *whole.Cluster) {
		sites := []site{{}}
		for _, n := range c.Nodes() {
			sites = append(sites, serve(c, n, n.DB().Connector()))
		}
		test(c.T, c, sites)
	})
}

// start starts a single node in real time.
func start(t *testing.T) (api site) {
	t.Helper()
	withSites(t, whole.Options{Nodes: 1, RealTime: true}, func(_ *testing.T, _ *whole.Cluster, sites []site) { api = sites[1] })
	return api
}

// serve serves the API at a node. Each request has a new session of a connector, which the end of the test closes.
func serve(c *whole.Cluster, n *whole.Node, connector *driver.Connector) site {
	c.Cleanup(func() { connector.Close() })
	n.Serve(rqlite.New(rqlite.Options{
		Logger: slog.New(slog.DiscardHandler), TempDir: c.TempDir(),
		Session: func(r *http.Request) (*driver.Conn, func(bool), error) {
			conn, err := connector.Open(r.Context())
			return conn, func(bool) { conn.Close() }, err
		},
	}))
	return site{n.Address(), c.HTTPTransport()}
}

// answer is what a client receives.
type answer struct {
	status int
	header http.Header
	body   string
}

// send sends a request to a node. A body that is not JSON is sent as text. Redirects are not followed.
// headers are pairs of a name and a value.
func send(t testing.TB, api site, method, path, body string, headers ...string) answer {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+api.address+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "text/plain")
	if strings.HasPrefix(body, "[") || strings.HasPrefix(body, "{") {
		request.Header.Set("Content-Type", "application/json")
	}
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	response, err := api.transport.RoundTrip(request)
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
