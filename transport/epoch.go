package transport

import (
	"bufio"
	"context"
	"errors"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/internal/sqlconn"
	"github.com/rsqld/rsqld/transport/wire/peerpb"
)

// A node learns that a recovery has left it behind from the hello of a node that it has dialled. Connections that it
// accepts prove nothing: a recovered copy in a drill may dial it from anywhere.

// epochLinger is how long a node waits until one that was left behind has read its hello and closed the connection.
const epochLinger = time.Second

// noteEpoch acts on the error of a peer's hello before the connection is closed.
func (e *Endpoint) noteEpoch(conn *quic.Conn, peer raft.ID, dialled bool, err error) {
	switch gap, differs := errors.AsType[*epochGap](err); {
	case !differs:
	case gap.behind && dialled:
		e.group.Go(func() { e.config.OnLaterEpoch(peer, conn.RemoteAddr().String()) })
	case !gap.behind && !dialled: // closing would discard the hello of this node
		select {
		case <-conn.Context().Done():
		case <-time.After(epochLinger):
		}
	}
}

// peekEpoch reads the hello of a node that answers at the address of another member. The new nodes of a recovered
// cluster may have the addresses of the former ones.
func (e *Endpoint) peekEpoch(ctx context.Context, conn *quic.Conn, peer raft.ID) {
	hello, err := conn.AcceptUniStream(ctx)
	if err != nil {
		return // the caller reports the wrong node, and tries again
	}
	defer context.AfterFunc(ctx, func() { hello.CancelRead(streamClosed) })()
	_, err = e.readHeader(bufio.NewReaderSize(hello, sqlconn.ReadBuffer), peer, 0, peerpb.StreamHeader_KIND_HELLO)
	e.noteEpoch(conn, peer, true, err)
}
