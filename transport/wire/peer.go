package wire

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/peerpb"
)

// ErrPeerMessage is wrapped by errors about a message that violates the invariants of its type.
var ErrPeerMessage = errors.New("bad peer message")

// PeerEnvelope is a message with the values that the connection and the comparison of clocks need.
type PeerEnvelope struct {
	Cluster     [16]byte
	Incarnation uint64 // of the sender's process; never zero
	Clock       int64  // the sender's wall clock, Unix nanoseconds
	Message     raft.Message
}

// Clock contains the sender's wall clock, like every message, the age of the cluster according to the entries that the
// sender has applied, and the free space on its disk. Peers send it on idle connections, so that every node can compare
// its clock with those of all others. Its term is not used.
type Clock struct {
	raft.Envelope
	Age   int64 // nanoseconds
	Space Space
}

// Space is the free space on a node's disk, in bytes.
type Space struct {
	// Free is the free space on the disk.
	Free uint64
	// Reserve is the space for reserved requests only, and Room the space for all others.
	Reserve, Room uint64
	// Applied is the index of an entry whose changes have used their space.
	Applied uint64
}

// EncodePeer appends m for a datagram, without a length. It returns an error that wraps [ErrPeerMessage] for a message
// that [DecodePeer] would refuse, and [ErrFrameTooLarge] for one above [MaxPeerFrame].
func EncodePeer(dst []byte, cluster [16]byte, incarnation uint64, clock int64, m raft.Message) ([]byte, error) {
	return appendPeer(dst, cluster, incarnation, clock, m, false)
}

// AppendPeerFrame is like [EncodePeer], with the length that a stream requires.
func AppendPeerFrame(dst []byte, cluster [16]byte, incarnation uint64, clock int64, m raft.Message) ([]byte, error) {
	return appendPeer(dst, cluster, incarnation, clock, m, true)
}

func appendPeer(dst []byte, cluster [16]byte, incarnation uint64, clock int64, m raft.Message, framed bool) ([]byte, error) {
	if err := checkPeer(incarnation, m); err != nil {
		return dst, fmt.Errorf("encoding a %T: %w", m, err)
	}
	p := packPeer(PeerEnvelope{cluster, incarnation, clock, m})
	size := p.SizeVT()
	if size > MaxPeerFrame {
		return dst, fmt.Errorf("%w: a %T has %d bytes, but at most %d are allowed", ErrFrameTooLarge, m, size, MaxPeerFrame)
	}
	if framed {
		dst = binary.AppendUvarint(dst, uint64(size))
	}
	return appendGenerated(dst, p, size)
}

// DecodePeer is the inverse of [EncodePeer]. The message shares no memory with b. Errors wrap [ErrFrame] if b is not a
// message, and [ErrPeerMessage] if the message violates an invariant.
func DecodePeer(b []byte) (PeerEnvelope, error) {
	if len(b) > MaxPeerFrame {
		return PeerEnvelope{}, fmt.Errorf("%w: a peer message has %d bytes, but at most %d are allowed", ErrFrameTooLarge, len(b), MaxPeerFrame)
	}
	p := new(peerpb.PeerMessage)
	if err := p.UnmarshalVT(b); err != nil {
		return PeerEnvelope{}, fmt.Errorf("%w: it is not a PeerMessage: %w", ErrFrame, err)
	}
	if len(p.Cluster) != len(PeerEnvelope{}.Cluster) {
		return PeerEnvelope{}, fmt.Errorf("%w: a cluster id of %d bytes", ErrPeerMessage, len(p.Cluster))
	}
	m, err := unpackPeer(p)
	if err == nil {
		err = checkPeer(p.Incarnation, m)
	}
	if err != nil {
		return PeerEnvelope{}, err
	}
	return PeerEnvelope{[16]byte(p.Cluster), p.Incarnation, int64(p.Clock), m}, nil
}
