package orms

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// patience bounds each wait for the cluster.
const patience = time.Minute

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func until(t *testing.T, condition func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for err := condition(); err != nil; err = condition() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// freeAddress returns a loopback address whose TCP and UDP ports are free.
func freeAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer listener.Close()
	conn, err := net.ListenPacket("udp", listener.Addr().String())
	check(t, err)
	defer conn.Close()
	return listener.Addr().String()
}

type node struct {
	address string
	args    []string
	process *exec.Cmd // nil while the node is down
	log     strings.Builder
}

func (n *node) kill(t *testing.T) {
	check(t, n.process.Process.Kill())
	_ = n.process.Wait() // reports the signal
	n.process = nil
}

// cluster consists of three processes with the default settings.
type cluster struct {
	program, dir string
	nodes        []*node
	databases    atomic.Int64
	proxy        string // the URL of rsqld proxy, which replaces all balancers, or empty
}

func startCluster(t *testing.T) *cluster {
	c := &cluster{program: os.Getenv("RSQLD"), dir: t.TempDir()}
	if !filepath.IsAbs(c.program) {
		t.Fatal("RSQLD must be the absolute path of the program rsqld: run `make orms`")
	}
	for i := range 3 {
		n := &node{address: freeAddress(t)}
		n.args = []string{"start", "--data", fmt.Sprint("n", i+1), "--listen", n.address}
		if i > 0 {
			n.args = append(n.args, "--join", c.nodes[0].address, "--join-token", "@n1/join-token")
		}
		c.nodes = append(c.nodes, n)
		t.Cleanup(func() {
			if n.process != nil {
				n.kill(t)
			}
			if log := n.log.String(); t.Failed() {
				t.Logf("last output of n%d:\n%s", i+1, log[max(0, len(log)-1000):])
			}
		})
		c.start(t, n)
	}
	return c
}

func (c *cluster) start(t *testing.T, n *node) {
	process := exec.Command(c.program, n.args...)
	process.Dir, process.Stdout, process.Stderr = c.dir, &n.log, &n.log
	check(t, process.Start())
	n.process = process
	until(t, func() error {
		_, err := c.run(n, "health", "--ready")
		return err
	})
}

// run runs a command as the administrator and returns its output.
func (c *cluster) run(n *node, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	args = append(args, "--addr", "rsqld://"+n.address+"?discover=false", "--cred", c.dir+"/n1/admin.pem")
	out, err := exec.CommandContext(ctx, c.program, args...).Output()
	if exit, is := errors.AsType[*exec.ExitError](err); is {
		err = fmt.Errorf("rsqld %v: %w: %s", args, err, exit.Stderr)
	}
	return strings.TrimSpace(string(out)), err
}

// leader waits for a leader of three voters.
func (c *cluster) leader(t *testing.T) (leader *node) {
	until(t, func() error {
		for _, leader = range c.nodes {
			if leader.process == nil {
				continue
			}
			out, err := c.run(leader, "sql", "--format", "csv", "-c", ".status")
			if err != nil {
				return err
			}
			rows, err := csv.NewReader(strings.NewReader(out)).ReadAll()
			check(t, err)
			status := map[string]string{}
			for _, row := range rows {
				status[row[0]] = row[1]
			}
			if status["role"] == "leader" && status["voters"] == "3" {
				return nil
			}
		}
		return errors.New("no node leads three voters")
	})
	return leader
}

func (c *cluster) startProxy(t *testing.T) {
	p := &node{address: freeAddress(t)}
	p.process = exec.Command(c.program, "proxy", "--listen", p.address, c.nodes[0].address)
	check(t, p.process.Start())
	t.Cleanup(func() { p.kill(t) })
	c.proxy = "http://" + p.address
	until(t, func() error { return errorOf(http.Head(c.proxy + "/healthz")) })
}

// balance starts a load balancer that prefers a node, and returns its URL. Like the shipped configuration of HAProxy,
// it tries another node only if it cannot connect.
func (c *cluster) balance(t *testing.T, preferred *node) string {
	if c.proxy != "" {
		return c.proxy
	}
	dial := func(ctx context.Context, network, _ string) (conn net.Conn, err error) {
		for _, n := range slices.Concat([]*node{preferred}, c.nodes) {
			if conn, err = new(net.Dialer).DialContext(ctx, network, n.address); err == nil {
				break
			}
		}
		return conn, err
	}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: preferred.address})
	proxy.Transport = &http.Transport{DialContext: dial, DisableKeepAlives: true}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	return server.URL
}
