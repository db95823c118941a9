package sqlconn

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"
)

func socketPair(t *testing.T) (near, far *net.TCPConn) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	near, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	if err == nil {
		far, err = l.AcceptTCP()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close(); far.Close() })
	return near, far
}

func TestRawFailsLikeNet(t *testing.T) {
	for name, end := range map[string]func(near, far *net.TCPConn) error{
		"closed":   func(near, _ *net.TCPConn) error { return near.Close() },
		"deadline": func(near, _ *net.TCPConn) error { return near.SetDeadline(time.Unix(1, 0)) },
		"end":      func(near, far *net.TCPConn) error { return errors.Join(near.CloseWrite(), far.Close()) },
		"reset":    func(_, far *net.TCPConn) error { return errors.Join(far.SetLinger(0), far.Close()) },
	} {
		results := func(wrap func(net.Conn) net.Conn) (text string) {
			near, far := socketPair(t)
			socket := wrap(near)
			if err := end(near, far); err != nil {
				t.Fatal(err)
			}
			for _, call := range []func([]byte) (int, error){socket.Read, socket.Write} {
				n, err := call(make([]byte, 1))
				for ; err != nil; err = errors.Unwrap(err) {
					text += fmt.Sprintf("%d %T %v\n", n, err, err)
				}
			}
			return strings.ReplaceAll(text, fmt.Sprint(near.LocalAddr(), "->", near.RemoteAddr()), "")
		}
		if got, want := results(Raw), results(func(c net.Conn) net.Conn { return c }); got != want {
			t.Errorf("%s: got\n%swant\n%s", name, got, want)
		}
	}
}

func TestRawWritesMoreThanFits(t *testing.T) {
	near, far := socketPair(t)
	want, sent := make([]byte, 8<<20), make(chan error)
	rand.NewChaCha8([32]byte{}).Read(want)
	go func() {
		_, err := Raw(near).Write(want)
		sent <- errors.Join(err, near.Close())
	}()
	got, err := io.ReadAll(Raw(far))
	if err := errors.Join(err, <-sent); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d of %d bytes, %v", len(got), len(want), err)
	}
}

func TestRawKeepsWrappers(t *testing.T) {
	near, _ := socketPair(t)
	if wrapper := (struct{ *net.TCPConn }{near}); Raw(wrapper) != wrapper {
		t.Error("the methods of a wrapper are bypassed")
	}
}
