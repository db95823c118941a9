package process

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// fetch sends a GET request to the HTTP address that the process has printed. token may be empty.
func (p *Process) fetch(ctx context.Context, path, token string) (status int, body string, err error) {
	url, err := p.URL()
	if err != nil {
		return 0, "", err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url+path, nil)
	if err != nil {
		return 0, "", err
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, "", err
	}
	defer answer.Body.Close()
	content, err := io.ReadAll(answer.Body)
	return answer.StatusCode, string(content), err
}

// expectHTTP waits until a request is answered with a status and a text.
func (p *Process) expectHTTP(path, token string, status int, part string) {
	p.t.Helper()
	p.eventually("to answer "+path, func(ctx context.Context) error {
		got, body, err := p.fetch(ctx, path, token)
		if err == nil && (got != status || !strings.Contains(body, part)) {
			err = fmt.Errorf("%d %.500s; want %d and %q", got, body, status, part)
		}
		return err
	})
}

// Every node of a cluster answers health checks, and a node without a quorum is not ready. A signal ends the node although a
// client keeps its connection.
func TestHTTP(t *testing.T) {
	defer http.DefaultClient.CloseIdleConnections()
	nodes := Trio(t, "--http", "127.0.0.1:0")
	n1, n2, n3 := nodes[0], nodes[1], nodes[2]
	token := n1.NewUser("ops", "admin")
	for _, p := range nodes {
		p.expectHTTP("/readyz", "", http.StatusOK, "ready")
		p.expectHTTP("/metrics", token, http.StatusOK, "rsqld_voters 3")
	}
	n2.expectHTTP("/v1/statements", token, http.StatusOK, `"statements":[`)
	n1.Kill()
	n3.Kill()
	began := time.Now()
	n2.expectHTTP("/readyz", token, http.StatusServiceUnavailable, "no quorum")
	t.Logf("not ready %v after the loss of the quorum", time.Since(began).Round(time.Millisecond))
	n2.expectHTTP("/healthz", "", http.StatusOK, "ok")
	if code := n2.Stop(); code != 0 {
		t.Errorf("the node exits with %d:\n%s", code, n2.Logs)
	}
}
