package orms

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// cluster consists of three processes with the default settings.
type cluster struct {
	owner     *testing.T // with which the processes end
	nodes     []*launch.Node
	databases atomic.Int64
	proxy     string // the URL of rsqld proxy, which replaces all balancers, or empty
}

func startCluster(t *testing.T) *cluster {
	first := launch.NewNode(t, launch.Built(t))
	second, third := first.Sibling(t, "n2"), first.Sibling(t, "n3")
	first.Start(t)
	second.Start(t, first.JoinFlags()...)
	third.Start(t, first.JoinFlags()...)
	return &cluster{owner: t, nodes: []*launch.Node{&first, &second, &third}}
}

// restart starts a node again, which outlasts the subtest that has killed it.
func (c *cluster) restart(t *testing.T, n *launch.Node) {
	n.Launch(c.owner)
	n.AwaitSuccess(t, "health", "--ready")
}

// leader waits for a leader of three voters.
func (c *cluster) leader(t *testing.T) (leader *launch.Node) {
	launch.Await(t, "a leader", func() error {
		for _, leader = range c.nodes {
			if leader.State() != nil {
				continue
			}
			alone := *leader
			alone.Address = "rsqld://" + leader.Address + "?discover=false"
			status, err := alone.Try("sql", "--format", "csv", "-c", ".status")
			if err != nil || strings.Contains(status, "\nrole,leader\n") && strings.Contains(status, "\nvoters,3\n") {
				return err
			}
		}
		return errors.New("no node leads three voters")
	})
	return leader
}

func (c *cluster) startProxy(t *testing.T) {
	address, first := launch.Address(t), c.nodes[0]
	c.proxy = "http://" + address
	proxy := launch.Spawn(t, first.Command("proxy", "--listen", address, first.Address))
	proxy.Await(t, "the proxy", func() error { return errorOf(http.Head(c.proxy + "/healthz")) })
}

// balance starts a load balancer that prefers a node, and returns its URL. Like the shipped configuration of HAProxy,
// it tries another node only if it cannot connect.
func (c *cluster) balance(t *testing.T, preferred *launch.Node) string {
	if c.proxy != "" {
		return c.proxy
	}
	dial := func(ctx context.Context, network, _ string) (conn net.Conn, err error) {
		for _, n := range slices.Concat([]*launch.Node{preferred}, c.nodes) {
			if conn, err = new(net.Dialer).DialContext(ctx, network, n.Address); err == nil {
				break
			}
		}
		return conn, err
	}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: preferred.Address})
	proxy.Transport = &http.Transport{DialContext: dial, DisableKeepAlives: true}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	return server.URL
}
