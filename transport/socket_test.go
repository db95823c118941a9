package transport

import (
	"net"
	"testing"
)

// A small receive buffer is logged once, with the command that increases it. A large one is not logged.
func TestSmallBufferIsLogged(t *testing.T) {
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.SetReadBuffer(64 << 10); err != nil {
		t.Fatal(err)
	}
	small := bufferSize(conn) < receiveBuffer
	logs := new(logs)
	checkBuffer(conn, logs.logger())
	checkBuffer(&faultyConn{PacketConn: conn}, logs.logger())
	if lines := logs.lines("level=INFO", bufferSysctl); small != (len(lines) == 1) || len(lines) > 1 {
		t.Errorf("the buffer is small: %v, and the log says %v", small, lines)
	}
}
