package transport

import (
	"github.com/quic-go/quic-go"
	"golang.org/x/sys/unix"
)

// bufferSysctl is the command that increases the limit for receive buffers.
const bufferSysctl = "sysctl -w net.core.rmem_max=7340032"

// bufferSize returns the requested size of the receive buffer in bytes. It is half of the size that the kernel reports,
// which includes the kernel's own data (socket(7)). It is 0 if the socket is closed.
func bufferSize(conn quic.OOBCapablePacketConn) (size int) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0
	}
	failed := raw.Control(func(fd uintptr) {
		size, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF)
	})
	if failed != nil || err != nil {
		return 0
	}
	return size / 2
}
