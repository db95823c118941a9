package sqlconn

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// control calls f with the descriptor of a socket. It returns false if the socket has none or is closed.
func control(socket net.Conn, f func(fd int)) bool {
	described, ok := socket.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := described.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) { f(int(fd)) }) == nil
}

// isClosed reports whether the other end has closed a connection.
func isClosed(socket net.Conn) (closed bool) {
	control(socket, func(fd int) {
		poll := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
		n, err := unix.Poll(poll, 0)
		closed = err == nil && n > 0
	})
	return closed
}

// unconfirmed implements Conn.Unconfirmed. While the other end does not read, its kernel confirms probes.
func unconfirmed(socket net.Conn) (late time.Duration, idle, ok bool) {
	if _, is := socket.(*net.TCPConn); !is {
		return 0, false, false
	}
	control(socket, func(fd int) {
		info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		if ok = err == nil; !ok {
			return
		}
		if idle = info.Unacked == 0 && info.Notsent_bytes == 0; info.Unacked > 0 || info.Probes > 1 {
			late = time.Duration(info.Last_ack_recv)*time.Millisecond - 4*time.Duration(info.Rtt)*time.Microsecond
		}
	})
	return max(0, late), idle, ok
}
