package join

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/fault"
)

const (
	// listenTime is longer than a member pauses between two packets to a peer that is missing.
	listenTime = 1500 * time.Millisecond
	// maxDatagram is enough for any packet. On Windows, the read of a longer one than the buffer fails.
	maxDatagram = 1 << 16
)

// checkVacant returns an error if another node sends to conn, and so expects a member here. The first node of a cluster
// has no --join, and would otherwise found a second cluster after the loss of its disk. Any packet counts: after a
// quick restart, the others still use their old connections, and begin no handshake.
func (j *Joiner) checkVacant(ctx context.Context, conn net.PacketConn) error {
	if err := conn.SetReadDeadline(time.Now().Add(listenTime)); err != nil {
		return fmt.Errorf("listening for the members of a cluster: %w", err)
	}
	_, peer, err := conn.ReadFrom(make([]byte, maxDatagram))
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return errors.Join(context.Cause(ctx), conn.SetReadDeadline(time.Time{}))
	case err != nil:
		return fmt.Errorf("listening for the members of a cluster: %w", err)
	}
	return fmt.Errorf("%w: %s is empty, but the node at %s expects a member of its cluster at %s: mount the disk of "+
		"that member, or replace it by adding --join %[3]s and a --join-token from `rsqld token`; for a new "+
		"cluster, stop the old one or use another --listen", fault.ErrUsage, j.dir.Path, peer, j.address)
}
