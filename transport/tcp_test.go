package transport

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/rsqld/rsqld/transport/identity"
)

// timelessConn ignores deadlines.
type timelessConn struct{ net.Conn }

func (timelessConn) SetDeadline(time.Time) error { return nil }

// A node reads what a refused client still sends. Otherwise the client sees a broken pipe instead of the reason.
func TestRefusedClientMayStillSend(t *testing.T) {
	r := newRealm(t)
	n := r.start(1, serving(echo))
	credential := newCredential(t, newRealm(t).authority, "eve", identity.RoleAdmin)
	credential.CA = r.authority.Certificate
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	near, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	far, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer far.Close()
	sent := make(chan error, 1)
	go func() {
		_, _ = tls.Client(near, credential.ClientTLS()).Read(make([]byte, 1)) // waits for the refusal
		_, err := io.WriteString(near, "a late frame")
		sent <- errors.Join(err, near.Close())
	}()
	if _, _, err := n.secure(timelessConn{far}); !errors.Is(err, identity.ErrUntrusted) {
		t.Fatalf("the handshake: %v", err)
	}
	unread, err := io.ReadAll(far)
	if err = errors.Join(err, <-sent); err != nil || len(unread) > 0 {
		t.Errorf("the node has not read %q: %v", unread, err)
	}
}
