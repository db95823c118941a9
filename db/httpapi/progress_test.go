package httpapi

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// pipes is a [net.Listener] for connections in memory, which virtual time requires.
type pipes struct {
	conns chan net.Conn
	close sync.Once
}

// pipe is a connection from an address of this machine.
type pipe struct{ net.Conn }

func (pipe) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

func (p *pipes) Accept() (net.Conn, error) {
	if conn, open := <-p.conns; open {
		return pipe{conn}, nil
	}
	return nil, net.ErrClosed
}

func (p *pipes) Close() error {
	p.close.Do(func() { close(p.conns) })
	return nil
}

func (p *pipes) Addr() net.Addr { return pipe{}.RemoteAddr() }

// The connection of a client ends when the client stops in any part of a request, or does not read the response.
func TestSlowClients(t *testing.T) {
	const header = "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4\r\n\r\n"
	// After an incomplete body, net/http gives the client some time to read the response.
	const linger = 500 * time.Millisecond
	for name, test := range map[string]struct {
		sent  string
		limit time.Duration
	}{
		"silent":           {"", headerTime},
		"TLS handshake":    {"\x16", headerTime},
		"part of a header": {header[:20], headerTime},
		"part of a body":   {header + "abc", stallTime + restTime + linger},
		"reads nothing":    {header + "abcd", stallTime},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ended := make(chan struct{})
				handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					defer close(ended)
					out, r := newProgress(w, r)
					defer out.end()
					_, err := io.ReadAll(r.Body)
					if err == nil {
						_, err = out.Write(make([]byte, 1<<20))
					}
					if !errors.Is(err, os.ErrDeadlineExceeded) {
						t.Errorf("the handler receives the error %v", err)
					}
				})
				socket := &pipes{conns: make(chan net.Conn)}
				server, err := Serve(socket, handler, ServerConfig{Insecure: true})
				if err != nil {
					t.Fatal(err)
				}
				client, conn := net.Pipe()
				socket.conns <- conn
				begun := time.Now()
				if _, err := io.WriteString(client, test.sent); err != nil {
					t.Error(err)
				}
				if name == "reads nothing" {
					<-ended
				} else if _, err := io.Copy(io.Discard, client); err != nil {
					t.Error(err)
				}
				if took := time.Since(begun); took != test.limit {
					t.Errorf("the connection ends after %v, want %v", took, test.limit)
				}
				client.Close()
				if err := server.Close(t.Context()); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// No time limit runs while a handler works. HTTP/2 would end the request at a deadline for writing, even without a write.
func TestSlowHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var protocols http.Protocols
		protocols.SetUnencryptedHTTP2(true)
		server := &http.Server{Protocols: &protocols, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			out, _ := newProgress(w, r)
			defer out.end()
			for range 2 {
				time.Sleep(2 * stallTime)
				io.WriteString(out, "part;")
				out.Flush()
			}
		})}
		socket := &pipes{conns: make(chan net.Conn)}
		go server.Serve(socket)
		defer server.Close()
		transport := &http.Transport{Protocols: &protocols, DialContext: func(context.Context, string, string) (net.Conn, error) {
			client, conn := net.Pipe()
			socket.conns <- conn
			return client, nil
		}}
		response, err := (&http.Client{Transport: transport}).Get("http://localhost/")
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if body, err := io.ReadAll(response.Body); err != nil || string(body) != "part;part;" {
			t.Errorf("%q, %v", body, err)
		}
	})
}
