package db

import (
	"context"
	"crypto/tls"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/join"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The number of concurrent incomplete connections, and the number of newcomers that connect at the same time.
const (
	halfOpen    = 300
	silentJoins = 20
	newcomers   = 100
)

// Incomplete handshakes and join connections without a request from one address do not block clients and joining nodes
// from other addresses. The incomplete connections last as long as the test, so that they need no processor time.
func TestCrowdKeepsNobodyOut(t *testing.T) {
	t.Log(besideCrowd(t, transport.Limits{Handshake: time.Minute, JoinRequest: time.Minute}))
}

// waits contains how long each newcomer took, sorted.
type waits []time.Duration

// quantile returns the time that a fraction q of the newcomers did not exceed.
func (w waits) quantile(q float64) time.Duration { return w[int(math.Ceil(q*float64(len(w))))-1] }

func (w waits) String() string {
	return fmt.Sprintf("figure=crowd newcomers=%d half_open=%d silent_joins=%d median=%v p99=%v max=%v",
		len(w), halfOpen, silentJoins, w.quantile(0.5), w.quantile(0.99), w[len(w)-1])
}

// besideCrowd returns how long clients and joining nodes take while a crowd occupies a node with these limits.
func besideCrowd(t *testing.T, limits transport.Limits) waits {
	dir := t.TempDir()
	n := openUnitWith(t, Config{Data: dir, Limits: limits})
	credential, err := identity.LoadCredential(filepath.Join(dir, "admin.pem"))
	if err != nil {
		t.Fatal(err)
	}
	defer gather(t, n, limits.Handshake)()
	var took waits
	for i := range newcomers {
		begun := time.Now()
		if i%10 == 9 {
			err = joinFromElsewhere(t.Context(), n)
		} else {
			err = readFromElsewhere(t.Context(), n, credential)
		}
		if err != nil {
			t.Errorf("newcomer %d: %v", i+1, err)
		}
		took = append(took, time.Since(begun))
	}
	slices.Sort(took)
	return took
}

// crowd is a group of incomplete connections from one address.
type crowd struct {
	ctx     context.Context
	dialler *quic.Transport
	node    net.Addr
	stay    time.Duration // duration of an incomplete handshake
	inside  atomic.Int64  // number of connections whose handshake the node has answered
}

// gather connects the crowd to a node. It returns when all connections exist. disperse closes them.
func gather(t *testing.T, n *Node, stay time.Duration) (disperse func()) {
	t.Helper()
	address, err := net.ResolveUDPAddr("udp", n.Address())
	if err != nil {
		t.Fatal(err)
	}
	socket, err := net.ListenPacket("udp4", "127.0.0.3:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	c := &crowd{ctx: ctx, dialler: &quic.Transport{Conn: socket}, node: address, stay: stay}
	var group sync.WaitGroup
	for i := range halfOpen + silentJoins {
		group.Go(func() { c.visit(i < halfOpen) })
		<-time.After(time.Millisecond) // QUIC drops packets of a burst
	}
	disperse = func() {
		cancel()
		c.dialler.Close()
		socket.Close()
		group.Wait()
	}
	for over := time.After(time.Minute); c.inside.Load() < halfOpen+silentJoins; {
		select {
		case <-time.After(time.Millisecond):
		case <-over:
			t.Errorf("only %d connections of the crowd exist", c.inside.Load())
			return disperse
		}
	}
	return disperse
}

// visit connects to the node repeatedly: with an incomplete handshake, or with a complete one of a joining node that
// sends no request.
func (c *crowd) visit(half bool) {
	counted := false
	for c.ctx.Err() == nil {
		pause := time.After(200 * time.Millisecond) // minimum interval
		config := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{identity.ProtocolJoin}, CurvePreferences: []tls.CurveID{tls.X25519}}
		attempt, end := context.WithTimeout(c.ctx, c.stay)
		config.VerifyConnection = func(tls.ConnectionState) error {
			if !counted {
				counted = true
				c.inside.Add(1)
			}
			if half {
				<-attempt.Done()
			}
			return nil
		}
		if conn, err := c.dialler.Dial(attempt, c.node, config, &quic.Config{HandshakeIdleTimeout: time.Minute, MaxIdleTimeout: time.Minute}); err == nil {
			<-conn.Context().Done()
		}
		end()
		select {
		case <-pause:
		case <-c.ctx.Done():
		}
	}
}

// fromElsewhere returns options for connections from another address than the crowd's.
func fromElsewhere() transport.DialOptions {
	return transport.DialOptions{Socket: func() (net.PacketConn, error) { return net.ListenPacket("udp4", "127.0.0.2:0") }}
}

// readFromElsewhere connects, logs in and executes a read.
func readFromElsewhere(ctx context.Context, n *Node, credential *identity.Credential) error {
	stream, err := transport.DialSQL(ctx, n.Address(), credential, transport.SessionOptions{Dial: func(ctx context.Context, address string) (net.Conn, error) {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
		return dialer.DialContext(ctx, "tcp", address)
	}})
	if err != nil {
		return err
	}
	defer stream.Close()
	return exchange(stream, &sqlpb.Hello{Version: cluster.ProtocolVersion}, request("", "select 1"))
}

// joinFromElsewhere joins as a learner.
func joinFromElsewhere(ctx context.Context, n *Node) error {
	text, err := os.ReadFile(filepath.Join(n.config.Data, "join-token"))
	if err != nil {
		return err
	}
	token, err := identity.ParseToken(strings.TrimSpace(string(text)))
	if err != nil {
		return err
	}
	request, err := identity.NewRequest()
	if err != nil {
		return err
	}
	answer, err := transport.Join(ctx, n.Address(), token, &joinpb.JoinRequest{Name: "newcomer", DefaultName: true, Version: join.Version, Csr: request.CSR(),
		Address: "127.0.0.2:9", Learner: true, Executions: n.versions.Executions()}, fromElsewhere())
	if err == nil && answer.Error != "" {
		err = fmt.Errorf("the join was refused: %s", answer.Error)
	}
	return err
}
