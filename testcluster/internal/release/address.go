package release

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"
)

var triedPorts atomic.Int64

// FreeAddress returns a loopback address whose ports for TCP and UDP are unused. They are below the ports that the
// system assigns to connections, so they stay free while a node restarts.
func FreeAddress() (string, error) {
	const first, count = 10000, 10000
	for range count {
		address := fmt.Sprint("127.0.0.1:", first+(int64(os.Getpid())*100+triedPorts.Add(1))%count)
		stream, err := net.Listen("tcp", address)
		if err != nil {
			continue
		}
		if err := stream.Close(); err != nil {
			return "", err
		}
		if packets, err := net.ListenPacket("udp", address); err == nil {
			return address, packets.Close()
		}
	}
	return "", errors.New("no port is free")
}
