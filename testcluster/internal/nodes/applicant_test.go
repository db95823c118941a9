package nodes_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

const joinSecret = "0f3a9c1be4772d580f3a9c1be4772d58"

// applicants are nodes that are started with the same join secret and the same list of addresses.
type applicants struct {
	*testing.T
	list  []string
	conns []net.PacketConn
	log   *lines
}

func newApplicants(t *testing.T, count int) *applicants {
	t.Helper()
	a := &applicants{T: t, log: new(lines)}
	for range count {
		conn, err := net.ListenPacket("udp", launch.Address(t))
		if err != nil {
			t.Fatal(err)
		}
		a.conns, a.list = append(a.conns, conn), append(a.list, conn.LocalAddr().String())
	}
	return a
}

// opened is the result of db.Open.
type opened struct {
	node *db.Node
	err  error
}

// open starts the i-th node and does not wait for it. ctx ends the wait for the cluster.
func (a *applicants) open(ctx context.Context, i int, change func(*db.Config)) <-chan opened {
	config := db.Machine{PacketConn: a.conns[i]}.Apply(db.Config{Data: a.TempDir(), Name: fmt.Sprint("db", i), Join: a.list, JoinSecret: joinSecret,
		Logger: a.log.logger()})
	if change != nil {
		change(&config)
	}
	result := make(chan opened, 1)
	go func() {
		n, err := db.Open(ctx, config)
		result <- opened{n, err}
	}()
	return result
}

// await returns a node that has been admitted. The test closes it at its end.
func (a *applicants) await(result <-chan opened) *db.Node {
	a.Helper()
	select {
	case r := <-result:
		if r.err != nil {
			a.Fatal(r.err)
		}
		a.Cleanup(func() { closeNode(a, r.node) })
		return r.node
	case <-time.After(patience):
		a.Fatal("the node is not admitted")
		return nil
	}
}

func (a *applicants) init(i int, secret string) (cluster [16]byte, created bool, err error) {
	ctx, cancel := context.WithTimeout(a.Context(), patience)
	defer cancel()
	return db.Init(ctx, a.list[i], secret)
}

// Nodes with a join secret wait for Init, which creates one cluster. The others join it by themselves. Later calls at any
// node return the same cluster.
func TestInit(t *testing.T) {
	t.Parallel()
	a := newApplicants(t, 3)
	var results []<-chan opened
	for i := range a.list {
		results = append(results, a.open(t.Context(), i, nil))
	}
	eventually(t, "waiting for the advice", func() error {
		if n := a.log.count("rsqld init "); n < 3 {
			return fmt.Errorf("%d nodes print it", n)
		}
		return nil
	})
	if _, _, err := a.init(1, joinSecret+"0"); err == nil || !strings.Contains(err.Error(), "different join secrets") {
		t.Errorf("with another secret: %v", err)
	}
	cluster, created, err := a.init(1, joinSecret)
	if err != nil || !created {
		t.Fatalf("created %v, %v", created, err)
	}
	for i, result := range results {
		n := a.await(result)
		if n.Cluster() != cluster || (n.ID() == 1) != (i == 1) || n.Name() != fmt.Sprint("db", i) {
			t.Errorf("node %d is %d %q of cluster %x, want %x", i, n.ID(), n.Name(), n.Cluster(), cluster)
		}
		if again, created, err := a.init(i, joinSecret); err != nil || created || again != cluster {
			t.Errorf("repeated at node %d: %x, %v, %v", i, again, created, err)
		}
	}
}

// Simultaneous calls of Init at different nodes create at most one cluster.
func TestInitRace(t *testing.T) {
	t.Parallel()
	a := newApplicants(t, 3)
	var results []<-chan opened
	for i := range a.list {
		results = append(results, a.open(t.Context(), i, nil))
	}
	errs := make(chan error, len(a.list))
	for i := range a.list {
		go func() {
			for {
				_, _, err := a.init(i, joinSecret)
				if err != nil && strings.Contains(err.Error(), "the same request") {
					if i == 0 { // otherwise the nodes could refuse each other forever
						continue
					}
					err = nil
				}
				errs <- err
				return
			}
		}()
	}
	for range a.list {
		if err := <-errs; err != nil {
			t.Error(err)
		}
	}
	clusters := map[[16]byte]bool{}
	for _, result := range results {
		clusters[a.await(result).Cluster()] = true
	}
	if len(clusters) != 1 {
		t.Errorf("there are %d clusters", len(clusters))
	}
}

// Init creates no cluster while an address of --join does not answer, because that node may be a member of one.
func TestInitNeedsAllNodes(t *testing.T) {
	t.Parallel()
	a := newApplicants(t, 2)
	if err := a.conns[1].Close(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	result := a.open(ctx, 0, nil)
	eventually(t, "asking for the cluster", func() error {
		_, created, err := a.init(0, joinSecret)
		if created || err == nil {
			t.Fatalf("created %v, %v", created, err)
		}
		if !strings.Contains(err.Error(), "all nodes of --join must run") || !strings.Contains(err.Error(), a.list[1]) {
			return err
		}
		return nil
	})
	cancel()
	if r := <-result; r.err == nil {
		t.Errorf("the node is %d of a cluster", r.node.ID())
	}
}

// A new node needs exactly what it uses: a token or a secret, and in both cases addresses.
func TestJoinCredentials(t *testing.T) {
	for _, test := range []struct {
		config db.Config
		says   string
	}{
		{db.Config{Token: "@absent"}, "a join token needs the address of a member"},
		{db.Config{JoinSecret: joinSecret}, "a join secret needs the addresses of all nodes"},
		{db.Config{JoinSecret: joinSecret, Token: "@absent", Join: []string{"127.0.0.1:1"}}, "use either"},
		{db.Config{Join: []string{"127.0.0.1:1"}}, "joining needs a token"},
		{db.Config{JoinSecret: "short", Join: []string{"127.0.0.1:1"}}, "5 characters"},
		{db.Config{Name: "42"}, "is a number"},
		{db.Config{Name: strings.Repeat("x", 256)}, "256 bytes"},
		{db.Config{Name: "\xff"}, "UTF-8"},
	} {
		test.config.Data, test.config.Listen = t.TempDir(), "127.0.0.1:0"
		if _, err := db.Open(t.Context(), test.config); !errors.Is(err, db.ErrUsage) || !strings.Contains(err.Error(), test.says) {
			t.Errorf("got %v, want %q", err, test.says)
		}
	}
}

// With Config.Init, equal nodes form one cluster, even if the first of the list starts last.
func TestConfigInit(t *testing.T) {
	t.Parallel()
	a := newApplicants(t, 3)
	if err := a.conns[0].Close(); err != nil {
		t.Fatal(err)
	}
	init := func(c *db.Config) { c.Init, c.InitNodes = true, 3 }
	results := []<-chan opened{a.open(t.Context(), 2, init), a.open(t.Context(), 1, init)}
	eventually(t, "a failed attempt", func() error {
		if a.log.count("waits for the others") == 0 {
			return errors.New("none is logged")
		}
		return nil
	})
	first := a.await(a.open(t.Context(), 0, func(c *db.Config) {
		init(c)
		db.MachineOf(c).PacketConn, c.Listen = nil, a.list[0]
	}))
	for _, result := range results {
		if n := a.await(result); n.Cluster() != first.Cluster() {
			t.Errorf("node %s has another cluster", n.Name())
		}
	}
	if n := a.log.count("another cluster"); n > 0 {
		t.Errorf("%d lines of the log speak of another cluster", n)
	}
}

// Without InitNodes, an instance that DNS lists only to itself would create a cluster of its own. A member creates
// none, and so starts as before.
func TestInitNeedsInitNodes(t *testing.T) {
	t.Parallel()
	address := launch.Address(t)
	config := db.Config{Data: t.TempDir(), Listen: address, Join: []string{address}, JoinSecret: joinSecret, Init: true}
	_, err := db.Open(t.Context(), config)
	if !errors.Is(err, db.ErrUsage) || !strings.Contains(err.Error(), "InitNodes") {
		t.Fatalf("a new node starts with %v", err)
	}
	for _, config.InitNodes = range []int{1, 0} {
		n, err := db.Open(t.Context(), config)
		noError(t, err)
		closeNode(t, n)
	}
}

func TestInitRefusesLearner(t *testing.T) {
	t.Parallel()
	a := newApplicants(t, 2)
	learner, voter := a.open(t.Context(), 0, func(c *db.Config) { c.Learner = true }), a.open(t.Context(), 1, nil)
	if _, created, err := a.init(0, joinSecret); created || !strings.Contains(fmt.Sprint(err), "must be a voter") {
		t.Errorf("at the learner: %v, %v", created, err)
	}
	_, _, err := a.init(1, joinSecret)
	noError(t, err)
	if a.await(voter).Cluster() != a.await(learner).Cluster() {
		t.Error("there are two clusters")
	}
}
