//go:build unix

package sqlconn

import (
	"errors"
	"syscall"
)

// IsRefused reports whether the kernel has received a message that no process uses the port (ICMP port unreachable).
func IsRefused(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) }
