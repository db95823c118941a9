package httpapi

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/control"
)

// proxyCheckTime limits the search for a ready node.
const proxyCheckTime = time.Second

// newCheckTransport returns a transport that accepts any certificate. Without a token, a proxy cannot recognize its
// nodes. A check sends nothing secret, and its answer directs no request.
func newCheckTransport() http.RoundTripper {
	return &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
}

// Ready returns nil if any node is ready.
func (p *proxy) Ready(ctx context.Context, _ time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, proxyCheckTime)
	defer cancel()
	addresses := p.addresses()
	results := make([]error, len(addresses))
	var asking sync.WaitGroup
	for i, address := range addresses {
		asking.Go(func() {
			if err := p.askReady(ctx, address); err != nil {
				results[i] = fmt.Errorf("%s: %w", address, err)
			} else {
				cancel()
			}
		})
	}
	asking.Wait()
	if slices.Contains(results, nil) || p.isSessionReady(ctx) {
		return nil
	}
	return fmt.Errorf("no node is ready:\n%w", errors.Join(results...))
}

func (p *proxy) askReady(ctx context.Context, address string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+"/readyz?"+onceParameter, nil)
	if err != nil {
		return err
	}
	r.Host = "localhost" // the node may not know the name in its address
	answer, err := p.checks.RoundTrip(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("/readyz has status %d", answer.StatusCode)
	}
	return nil
}

// isSessionReady asks in a session of a present user, because the nodes may serve no HTTP at their addresses.
func (p *proxy) isSessionReady(ctx context.Context) bool {
	recent := p.recent.Load()
	if recent == nil {
		return false
	}
	conn, err := recent.Open(ctx)
	if err != nil {
		return false
	}
	defer conn.Close()
	_, err = control.New(conn.Control).Health(ctx)
	return err == nil
}
