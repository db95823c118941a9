//go:build !race

package sqlconn

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// Raw returns a socket whose system calls, which never block, bypass Go's scheduler. The first ordinary call after
// each idle moment wakes the scheduler's monitor thread, which costs a single client a sixth of its reads.
//
// The result allows one Read and one Write at a time, which is how TLS uses it.
func Raw(socket net.Conn) net.Conn {
	switch socket.(type) {
	case *net.TCPConn, *net.UnixConn:
	default: // a wrapper must see the reads and writes, even if it offers its descriptor
		return socket
	}
	raw, err := socket.(syscall.Conn).SyscallConn()
	if err != nil {
		return socket // its methods report the error
	}
	s := &rawSocket{Conn: socket}
	s.in = direction{name: "read", call: syscall.SYS_READ, await: raw.Read, try: s.in.attempt}
	s.out = direction{name: "write", call: syscall.SYS_WRITE, await: raw.Write, try: s.out.attempt}
	return s
}

type rawSocket struct {
	net.Conn
	in, out direction
}

// A direction holds the argument and the results of a system call, so that the call allocates nothing.
type direction struct {
	name  string
	call  uintptr
	await func(try func(fd uintptr) bool) error
	try   func(fd uintptr) bool // attempt

	p     []byte
	n     uintptr
	errno syscall.Errno
}

// attempt returns false if the socket is not ready.
func (d *direction) attempt(fd uintptr) bool {
	for {
		d.n, _, d.errno = syscall.RawSyscall(d.call, fd, uintptr(unsafe.Pointer(&d.p[0])), uintptr(len(d.p)))
		if d.errno != syscall.EINTR {
			return d.errno != syscall.EAGAIN
		}
	}
}

// transfer reads or writes a part of p, which is not empty. Its errors are those of package net.
func (s *rawSocket) transfer(d *direction, p []byte) (int, error) {
	d.p = p
	err := d.await(d.try)
	d.p = nil
	switch {
	case err != nil:
		if failed, is := errors.AsType[*net.OpError](err); is {
			err = failed.Err
		}
	case d.errno != 0:
		err = os.NewSyscallError(d.name, d.errno)
	default:
		return int(d.n), nil
	}
	local := s.LocalAddr()
	return 0, &net.OpError{Op: d.name, Net: local.Network(), Source: local, Addr: s.RemoteAddr(), Err: err}
}

func (s *rawSocket) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return s.Conn.Read(p)
	}
	n, err := s.transfer(&s.in, p)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

func (s *rawSocket) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		var n int
		n, err = s.transfer(&s.out, p[written:])
		written += n
	}
	return written, err
}
