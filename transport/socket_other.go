//go:build !linux

package transport

import "github.com/quic-go/quic-go"

// bufferSysctl is the setting that increases the limit for receive buffers.
const bufferSysctl = "the system's limit for socket buffers (on macOS sysctl -w kern.ipc.maxsockbuf=8388608)"

// bufferSize returns receiveBuffer if the system accepts this size, and otherwise 0.
func bufferSize(conn quic.OOBCapablePacketConn) int {
	if conn.SetReadBuffer(receiveBuffer) != nil {
		return 0
	}
	return receiveBuffer
}
