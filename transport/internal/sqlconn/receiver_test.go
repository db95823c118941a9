package sqlconn

import (
	"encoding/binary"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A large frame, for which the node has reserved memory, may take any time while it makes progress.
func TestLargeFrameStalls(t *testing.T) {
	const pieces = 4
	message, err := proto.Marshal(&sqlpb.Statement{Sql: strings.Repeat("a", pieces*SmallFrame)})
	if err != nil {
		t.Fatal(err)
	}
	frame := append(binary.AppendUvarint(nil, uint64(len(message))), message...)
	for pause, arrives := range map[time.Duration]bool{largeIdle - time.Second: true, largeIdle + time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			client, node := net.Pipe()
			go func() {
				defer client.Close()
				for rest := frame; len(rest) > 0; time.Sleep(pause) {
					n, err := client.Write(rest[:min(len(rest), SmallFrame)])
					if rest = rest[n:]; err != nil {
						return
					}
				}
			}()
			r, begun := NewReceiver(node, node), time.Now()
			r.large = func(int) error { return nil }
			err := r.Receive(new(sqlpb.Statement), len(frame))
			if took := time.Since(begun); arrives != (err == nil) || !arrives && took != largeIdle {
				t.Errorf("with pauses of %v, Receive returns %v after %v", pause, err, took)
			}
			node.Close()
			time.Sleep(2 * pause)
		})
	}
}
