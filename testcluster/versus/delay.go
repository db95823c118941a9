package main

import (
	"net"
	"time"
)

// delay starts a TCP proxy on loopback that holds back each request for rtt. It accepts connections until the
// caller closes the listener.
func delay(target string, rtt time.Duration) (net.Listener, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", target)
			if err != nil {
				client.Close()
				continue
			}
			go forward(server, client, rtt)
			go forward(client, server, 0)
		}
	}()
	return listener, nil
}

// forward copies bytes, each after a wait, until one of the connections ends. The client then reports the error.
func forward(to, from net.Conn, wait time.Duration) {
	type packet struct {
		due  time.Time
		data []byte
	}
	queue := make(chan packet, 1024)
	go func() {
		defer close(queue)
		buffer := make([]byte, 64<<10)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			queue <- packet{time.Now().Add(wait), append([]byte(nil), buffer[:n]...)}
		}
	}()
	defer to.Close()
	for p := range queue {
		time.Sleep(time.Until(p.due))
		if _, err := to.Write(p.data); err != nil {
			from.Close()
		}
	}
}
