package sqlconn

import (
	"errors"
	"syscall"

	"golang.org/x/sys/windows"
)

// IsRefused reports whether the kernel has received a message that no process uses the port. Windows returns
// WSAECONNRESET for it on a datagram socket.
func IsRefused(err error) bool {
	return errors.Is(err, syscall.WSAECONNRESET) || errors.Is(err, windows.WSAECONNREFUSED)
}
