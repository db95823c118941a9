package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// A node uses one port number for UDP and TCP, and firewalls often permit only TCP. To name this cause, a node tries
// TCP while it waits in vain for a QUIC handshake.
const (
	// tcpCheckDelay is the duration of a handshake after which TCP is tried.
	tcpCheckDelay = 500 * time.Millisecond
	// tcpCheckTime limits the attempt.
	tcpCheckTime = time.Second
)

// blockedError means that a node answers on TCP but not on UDP. It wraps ErrUnreachable.
type blockedError struct{ address string }

func (b *blockedError) Error() string {
	_, port, _ := net.SplitHostPort(b.address) // the address was dialled
	return fmt.Sprintf("%s answers on TCP but not on UDP port %s: check the firewall, and that the network passes UDP packets of %d bytes",
		b.address, port, largestPacket)
}

func (b *blockedError) Unwrap() error { return ErrUnreachable }

// answersTCP reports whether a running process serves TCP at address. The kernel also accepts connections for a process
// that is paused or starting. Only a running node closes a connection that ends without data, and it logs nothing.
func answersTCP(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, tcpCheckTime)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if conn.(*net.TCPConn).CloseWrite() != nil {
		return false
	}
	_, err = conn.Read(make([]byte, 1))
	return err == io.EOF
}

// explainSilence calls dial, which connects with address by QUIC. If that fails for lack of an answer although the node
// answers on TCP, it returns a blockedError. Otherwise it returns the result of dial.
func explainSilence(ctx context.Context, address string, dial func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answered := make(chan bool, 1)
	check := time.AfterFunc(tcpCheckDelay, func() { answered <- answersTCP(ctx, address) })
	err := dial()
	// A firewall that rejects packets causes an error of the socket.
	silent := errors.Is(err, ErrUnreachable) && !errors.Is(err, errNoMember) || errors.As(err, new(*net.OpError))
	if check.Stop() {
		answered <- silent && answersTCP(ctx, address)
	}
	cancel()
	if <-answered && silent {
		return &blockedError{address}
	}
	return err
}

// Blocked returns an error that says what to check if a member is not connected and answers only on TCP. Otherwise it
// returns nil. The Endpoint needs about three seconds to detect this.
func (e *Endpoint) Blocked(member raft.ID) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if p := e.peers[member]; p != nil && p.blocked != nil {
		return p.blocked
	}
	return nil
}
