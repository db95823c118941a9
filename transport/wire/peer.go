package wire

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/field"
)

// This file encodes and decodes the PeerMessage of peer.proto. It does not use the generated code, which needs reflection and a
// copy of every message. TestPeerSchema compares both.

// The fields of a PeerMessage that contain a message. The field space is the body of a Clock.
const (
	fieldSpace protowire.Number = iota + 8
	_
	fieldAppend
	fieldAppendAck
	fieldHeartbeat
	fieldHeartbeatAck
	fieldVote
	fieldVoteAck
	fieldTimeoutNow
	fieldReadIndex
	fieldReadIndexAck
	fieldRemoved
)

// fieldEntries is the field of an Append that contains an entry.
const fieldEntries protowire.Number = 2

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
	e := m.Header()
	w := field.Writer{Data: dst}.Bytes(1, cluster[:]).Varints(2, uint64(e.From), uint64(e.To), incarnation, uint64(e.Term))
	w = w.Fixed64(6, uint64(clock))
	if c, is := m.(Clock); is {
		w = w.Varints(7, uint64(c.Age))
	}
	from := len(w.Data)
	kind, w := writeBody(w, m)
	w = w.Enclose(kind, from)
	if size := len(w.Data) - len(dst); size > MaxPeerFrame {
		return dst, fmt.Errorf("%w: a %T has %d bytes, but at most %d are allowed", ErrFrameTooLarge, m, size, MaxPeerFrame)
	}
	if framed {
		w = w.Frame(len(dst))
	}
	return w.Data, nil
}

// writeBody encodes the fields of a message. kind is its field in a PeerMessage. This type switch and the switch of
// peerDecoder.body must have a case for each kind of message.
func writeBody(w field.Writer, m raft.Message) (kind protowire.Number, _ field.Writer) {
	switch m := m.(type) {
	case raft.Append:
		const entryFields = 16 // the usual bytes of an entry besides its data
		size := 0
		for _, entry := range m.Entries {
			size += entryFields + len(entry.Data)
		}
		w = writeID(w.Grow(size), 1, m.Prev)
		for _, entry := range m.Entries {
			from := len(w.Data)
			w = w.Varints(1, uint64(entry.ID.Term), uint64(entry.Kind)).Bytes(3, entry.Data).Enclose(fieldEntries, from)
		}
		return fieldAppend, w.Varints(3, uint64(m.Commit), m.Round, uint64(m.ElectionTicks))
	case raft.AppendAck:
		w = writeID(w.Varints(1, uint64(m.Match), flag(m.Rejected), uint64(m.Prev)), 4, m.Hint)
		return fieldAppendAck, w.Varints(5, m.Round, flag(m.Lost), flag(m.Diverged), flag(m.Expecting))
	case raft.Heartbeat:
		w = writeID(writeID(w, 1, m.Match), 2, m.Commit)
		return fieldHeartbeat, w.Varints(3, m.Round, flag(m.Silent), uint64(m.ElectionTicks))
	case raft.HeartbeatAck:
		return fieldHeartbeatAck, w.Varints(1, m.Round)
	case raft.Vote:
		return fieldVote, writeID(w, 1, m.Last).Varints(2, flag(m.Pre), flag(m.Transfer), uint64(m.ElectionTicks))
	case raft.VoteAck:
		return fieldVoteAck, w.Varints(1, flag(m.Pre), flag(m.Granted))
	case raft.TimeoutNow:
		return fieldTimeoutNow, writeID(w, 1, m.Last).Varints(2, uint64(m.Commit))
	case raft.ReadIndex:
		return fieldReadIndex, w.Varints(1, m.Seq)
	case raft.ReadIndexAck:
		return fieldReadIndexAck, w.Varints(1, m.Seq, uint64(m.Index), flag(m.Rejected))
	case raft.Removed:
		return fieldRemoved, w.Varints(1, uint64(m.Index))
	}
	s := m.(Clock).Space // checkPeer has refused other types
	return fieldSpace, w.Varints(1, s.Free, s.Reserve, s.Room, s.Applied)
}

func writeID(w field.Writer, number protowire.Number, id raft.EntryID) field.Writer {
	if id == (raft.EntryID{}) {
		return w
	}
	from := len(w.Data)
	return w.Varints(1, uint64(id.Term), uint64(id.Index)).Enclose(number, from)
}

// DecodePeer is the inverse of [EncodePeer]. The message shares no memory with b. Errors wrap [ErrFrame] if b is not a
// message, and [ErrPeerMessage] if the message violates an invariant.
func DecodePeer(b []byte) (PeerEnvelope, error) {
	if len(b) > MaxPeerFrame {
		return PeerEnvelope{}, fmt.Errorf("%w: a peer message has %d bytes, but at most %d are allowed", ErrFrameTooLarge, len(b), MaxPeerFrame)
	}
	var d peerDecoder
	kind, body := fieldSpace, []byte(nil)
	f := d.fields(b, func(number protowire.Number, content []byte) {
		// The last known body counts. An unknown field is a body of a newer version if there is no other one.
		if number >= fieldAppend && number <= fieldRemoved || number >= fieldSpace && kind == fieldSpace {
			kind, body = number, content
		}
	})
	envelope := PeerEnvelope{Incarnation: f.number[4], Clock: int64(f.number[6])}
	if cluster := f.content[1]; len(cluster) == len(envelope.Cluster) {
		envelope.Cluster = [16]byte(cluster)
	} else {
		d.fail(fmt.Errorf("%w: a cluster id of %d bytes", ErrPeerMessage, len(cluster)))
	}
	e := raft.Envelope{From: raft.ID(f.number[2]), To: raft.ID(f.number[3]), Term: raft.Term(f.number[5])}
	if envelope.Message = d.body(e, kind, body, int64(f.number[7])); d.err == nil {
		d.err = checkPeer(envelope.Incarnation, envelope.Message)
	}
	if d.err != nil {
		return PeerEnvelope{}, d.err
	}
	return envelope, nil
}

// peerDecoder decodes the parts of a PeerMessage. Its results are invalid after an error.
type peerDecoder struct {
	err error // the first error
}

func (d *peerDecoder) fail(err error) { d.err = cmp.Or(d.err, err) }

// fields contains the values of the fields 1 to 8 of a message, by their numbers.
type fields struct {
	number  [9]uint64
	content [9][]byte // refers to the encoded message
}

// fields decodes a message and skips its unknown fields. Unless each is nil, it is called for all length-delimited fields.
func (d *peerDecoder) fields(b []byte, each func(protowire.Number, []byte)) (f fields) {
	for len(b) > 0 {
		number, kind, n := protowire.ConsumeTag(b)
		var value uint64
		var content []byte
		if n > 0 {
			switch b = b[n:]; kind {
			case protowire.VarintType:
				value, n = protowire.ConsumeVarint(b)
			case protowire.Fixed64Type:
				value, n = protowire.ConsumeFixed64(b)
			case protowire.BytesType:
				content, n = protowire.ConsumeBytes(b)
			default:
				n = protowire.ConsumeFieldValue(number, kind, b)
			}
		}
		if n < 0 {
			d.fail(fmt.Errorf("%w: it is not a PeerMessage: %w", ErrFrame, protowire.ParseError(n)))
			break
		}
		if b = b[n:]; int(number) < len(f.number) {
			f.number[number], f.content[number] = value, content
		}
		if kind == protowire.BytesType && each != nil {
			each(number, content)
		}
	}
	return f
}

// body decodes the content of the field kind of a PeerMessage.
func (d *peerDecoder) body(e raft.Envelope, kind protowire.Number, body []byte, age int64) raft.Message {
	if kind == fieldAppend {
		return d.append(e, body)
	}
	f := d.fields(body, nil)
	n := &f.number
	switch kind {
	case fieldAppendAck:
		return raft.AppendAck{Envelope: e, Match: raft.Index(n[1]), Rejected: n[2] != 0, Prev: raft.Index(n[3]), Hint: d.id(f.content[4]),
			Round: n[5], Lost: n[6] != 0, Diverged: n[7] != 0, Expecting: n[8] != 0}
	case fieldHeartbeat:
		return raft.Heartbeat{Envelope: e, Match: d.id(f.content[1]), Commit: d.id(f.content[2]), Round: n[3], Silent: n[4] != 0,
			ElectionTicks: int(uint32(n[5]))}
	case fieldHeartbeatAck:
		return raft.HeartbeatAck{Envelope: e, Round: n[1]}
	case fieldVote:
		return raft.Vote{Envelope: e, Last: d.id(f.content[1]), Pre: n[2] != 0, Transfer: n[3] != 0, ElectionTicks: int(uint32(n[4]))}
	case fieldVoteAck:
		return raft.VoteAck{Envelope: e, Pre: n[1] != 0, Granted: n[2] != 0}
	case fieldTimeoutNow:
		return raft.TimeoutNow{Envelope: e, Last: d.id(f.content[1]), Commit: raft.Index(n[2])}
	case fieldReadIndex:
		return raft.ReadIndex{Envelope: e, Seq: n[1]}
	case fieldReadIndexAck:
		return raft.ReadIndexAck{Envelope: e, Seq: n[1], Index: raft.Index(n[2]), Rejected: n[3] != 0}
	case fieldRemoved:
		return raft.Removed{Envelope: e, Index: raft.Index(n[1])}
	case fieldSpace:
		return Clock{e, age, Space{Free: n[1], Reserve: n[2], Room: n[3], Applied: n[4]}}
	}
	d.fail(fmt.Errorf("%w: the body is of an unknown kind", ErrPeerMessage))
	return nil
}

// append decodes an Append. The indexes of its entries follow Prev.
func (d *peerDecoder) append(e raft.Envelope, body []byte) raft.Append {
	count := 0
	f := d.fields(body, func(number protowire.Number, _ []byte) {
		if number == fieldEntries {
			count++
		}
	})
	m := raft.Append{Envelope: e, Prev: d.id(f.content[1]), Commit: raft.Index(f.number[3]), Round: f.number[4],
		ElectionTicks: int(uint32(f.number[5])), Entries: slices.Grow([]raft.Entry(nil), count)}
	d.fields(body, func(number protowire.Number, content []byte) {
		if number != fieldEntries || d.err != nil {
			return
		}
		i, entry := len(m.Entries), d.fields(content, nil)
		if kind := entry.number[2]; kind > uint64(raft.EntryConfiguration) {
			d.fail(fmt.Errorf("%w: entry %d of an append has the unknown kind %d", ErrPeerMessage, i, kind))
		}
		m.Entries = append(m.Entries, raft.Entry{
			ID:   raft.EntryID{Term: raft.Term(entry.number[1]), Index: m.Prev.Index + raft.Index(i) + 1},
			Kind: raft.EntryKind(entry.number[2]), Data: append([]byte(nil), entry.content[3]...), // nil if it is empty
		})
	})
	return m
}

func (d *peerDecoder) id(content []byte) raft.EntryID {
	f := d.fields(content, nil)
	return raft.EntryID{Term: raft.Term(f.number[1]), Index: raft.Index(f.number[2])}
}
