//go:build !linux || race

package sqlconn

import "net"

// Raw returns the socket. Only Linux has stable raw system calls, and the race detector learns only from ordinary ones
// that a write happens before its read.
func Raw(socket net.Conn) net.Conn { return socket }
