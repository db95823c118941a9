package transport

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"
)

func TestIsDropped(t *testing.T) {
	for number, want := range map[syscall.Errno]bool{
		syscall.EPERM: true, syscall.ENOBUFS: true,
		syscall.EMSGSIZE: false, syscall.EIO: false, syscall.ECONNREFUSED: false,
	} {
		if got := isDropped(&net.OpError{Op: "write", Err: os.NewSyscallError("sendmsg", number)}); got != want {
			t.Errorf("%v: got %t", number, got)
		}
	}
}

// failingSocket fails its receives as soon as it has a cause.
type failingSocket struct {
	net.PacketConn
	cause chan error
}

func (s failingSocket) ReadFrom([]byte) (int, net.Addr, error) { return 0, nil, <-s.cause }

// The owner of an endpoint learns that QUIC has given up the socket.
func TestFailedReceiveIsReported(t *testing.T) {
	cause, failed := make(chan error, 1), make(chan error, 1)
	newRealm(t).start(1, func(c *Config) {
		c.Conn = failingSocket{c.Conn, cause}
		c.OnFailed = func(err error) { failed <- err }
	})
	cause <- fmt.Errorf("receiving: %w", syscall.ENOMEM)
	if err := awaitValue(t, "the report", failed); !errors.Is(err, syscall.ENOMEM) {
		t.Errorf("got %v", err)
	}
}
