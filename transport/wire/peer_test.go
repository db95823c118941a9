package wire

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/peerpb"
)

// randomMessage returns a random valid message of any kind.
func randomMessage(r *rand.Rand) raft.Message {
	number := func() uint64 { return r.Uint64() >> (1 + r.UintN(63)) }
	e := raft.Envelope{From: raft.ID(1 + number()), Term: raft.Term(1 + number())}
	e.To = e.From + 1
	id := func() raft.EntryID {
		if r.IntN(4) == 0 {
			return raft.EntryID{}
		}
		return raft.EntryID{Term: 1 + raft.Term(r.Uint64N(uint64(e.Term))), Index: raft.Index(1 + number()/2)}
	}
	index := func() raft.Index { return raft.Index(number()) }
	coin := func() bool { return r.IntN(2) == 0 }
	switch r.IntN(11) {
	case 0:
		return randomAppend(r, e, id())
	case 1:
		if coin() {
			hint := id()
			return raft.AppendAck{Envelope: e, Rejected: true, Prev: hint.Index + raft.Index(r.UintN(5)), Hint: hint,
				Lost: coin(), Diverged: coin(), Round: number(), Last: id().Index}
		}
		return raft.AppendAck{Envelope: e, Match: index(), Round: number(), Expecting: coin()}
	case 2:
		return raft.Heartbeat{Envelope: e, Match: id(), Commit: id(), Round: number(), Silent: coin(), ElectionTicks: r.IntN(6000),
			Foreign: id().Index, Alone: coin()}
	case 3:
		return raft.HeartbeatAck{Envelope: e, Round: number(), Last: id().Index, Diverged: coin()}
	case 4:
		return raft.Vote{Envelope: e, Last: id(), Pre: coin(), Transfer: coin(), ElectionTicks: r.IntN(6000)}
	case 5:
		if coin() {
			e.Term = 0 // a node that knows no term refuses
		}
		return raft.VoteAck{Envelope: e, Pre: coin(), Granted: coin()}
	case 6:
		return raft.TimeoutNow{Envelope: e, Last: id(), Commit: index()}
	case 7:
		return raft.ReadIndex{Envelope: e, Seq: number()}
	case 8:
		return raft.ReadIndexAck{Envelope: e, Seq: number(), Index: index(), Rejected: coin()}
	case 9:
		return Clock{Envelope: e, Age: int64(number() >> 1), Space: Space{number(), number(), number(), number()}}
	default:
		return raft.Removed{Envelope: e, Index: index()}
	}
}

func randomAppend(r *rand.Rand, e raft.Envelope, prev raft.EntryID) raft.Append {
	m := raft.Append{Envelope: e, Prev: prev, Commit: raft.Index(r.Uint64() >> 1), Round: r.Uint64(), ElectionTicks: r.IntN(6000)}
	last := prev
	for range r.IntN(6) {
		last = raft.EntryID{Term: max(1, last.Term), Index: last.Index + 1}
		if r.IntN(2) == 0 {
			last.Term += raft.Term(r.Uint64N(uint64(e.Term-last.Term) + 1))
		}
		entry := raft.Entry{ID: last, Kind: raft.EntryKind(r.UintN(3))}
		if entry.Data = randomBytes(r); len(entry.Data) == 0 {
			entry.Data = nil
		}
		m.Entries = append(m.Entries, entry)
	}
	return m
}

// TestPeer proves that valid messages of every kind are unchanged after encoding and decoding, as a datagram and as a
// frame.
func TestPeer(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	kinds := map[string]int{}
	for range 5000 {
		want := PeerEnvelope{Incarnation: 1 + r.Uint64()>>1, Clock: int64(r.Uint64()), Message: randomMessage(r)}
		binary.BigEndian.PutUint64(want.Cluster[:], r.Uint64())
		kinds[fmt.Sprintf("%T", want.Message)]++
		encoded, err := EncodePeer([]byte("before"), want.Cluster, want.Incarnation, want.Clock, want.Message)
		if err != nil {
			t.Fatalf("encoding %+v: %v", want.Message, err)
		}
		got, err := DecodePeer(encoded[len("before"):])
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, %v, want %+v", got, err, want)
		}
		frame, err := AppendPeerFrame(nil, want.Cluster, want.Incarnation, want.Clock, want.Message)
		if err != nil {
			t.Fatal(err)
		}
		body, err := ReadFrameBytes(bufio.NewReader(bytes.NewReader(frame)), MaxPeerFrame, nil)
		if err != nil || !bytes.Equal(body, encoded[len("before"):]) {
			t.Fatalf("the frame and the datagram differ: %v", err)
		}
		if clear(encoded); !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v refers to its encoding", want)
		}
	}
	if len(kinds) != 11 {
		t.Errorf("only these kinds were tried: %v", kinds)
	}
}

// badMessages contains messages that violate one invariant each, with a part of the error.
func badMessages() map[string]struct {
	m    raft.Message
	want string
} {
	type bad = struct {
		m    raft.Message
		want string
	}
	e := raft.Envelope{From: 1, To: 2, Term: 5}
	at := func(term raft.Term, index raft.Index) raft.EntryID { return raft.EntryID{Term: term, Index: index} }
	entries := func(ids ...raft.EntryID) (list []raft.Entry) {
		for _, id := range ids {
			list = append(list, raft.Entry{ID: id})
		}
		return list
	}
	return map[string]bad{
		"nil":                   {nil, "nil"},
		"from nobody":           {raft.Removed{To: 2}, "ids begin at 1"},
		"to nobody":             {raft.Removed{From: 1}, "ids begin at 1"},
		"to itself":             {raft.Removed{From: 2, To: 2}, "sends to itself"},
		"append in term 0":      {raft.Append{From: 1, To: 2}, "term is zero"},
		"heartbeat in term 0":   {raft.Heartbeat{From: 1, To: 2}, "term is zero"},
		"vote in term 0":        {raft.Vote{From: 1, To: 2}, "term is zero"},
		"ack in term 0":         {raft.AppendAck{From: 1, To: 2}, "term is zero"},
		"timeout now in term 0": {raft.TimeoutNow{From: 1, To: 2}, "term is zero"},
		"half an id":            {raft.Append{Envelope: e, Prev: at(1, 0)}, "prev is 1/0"},
		"other half":            {raft.Vote{Envelope: e, Last: at(0, 1)}, "last is 0/1"},
		"prev of the future":    {raft.Append{Envelope: e, Prev: at(6, 1)}, "the term of the message is only"},
		"last of the future":    {raft.Vote{Envelope: e, Last: at(6, 1)}, "the term of the message is only"},
		"a term that falls":     {raft.Append{Envelope: e, Prev: at(3, 1), Entries: entries(at(2, 2))}, "has term 2"},
		"a term that falls two": {raft.Append{Envelope: e, Entries: entries(at(3, 1), at(2, 2))}, "has term 2"},
		"a term of the future":  {raft.Append{Envelope: e, Entries: entries(at(6, 1))}, "has term 6"},
		"an entry in term 0":    {raft.Append{Envelope: e, Entries: entries(at(0, 1))}, "has term 0"},
		"a kind nobody knows":   {raft.Append{Envelope: e, Entries: []raft.Entry{{ID: at(1, 1), Kind: 3}}}, "kind 3"},
		"commit beyond":         {raft.Heartbeat{Envelope: e, Commit: at(1, math.MaxInt64+1)}, "is greater than"},
		"match of the future":   {raft.Heartbeat{Envelope: e, Match: at(6, 1)}, "the term of the message is only"},
		"hand-over of half":     {raft.TimeoutNow{Envelope: e, Last: at(0, 1)}, "last is 0/1"},
		"last entry beyond":     {raft.Append{Envelope: e, Prev: at(1, math.MaxInt64), Entries: entries(at(1, math.MaxInt64+1))}, "is greater than"},
		"match beyond":          {raft.AppendAck{Envelope: e, Match: math.MaxUint64}, "is greater than"},
		"a rejection has match": {raft.AppendAck{Envelope: e, Rejected: true, Match: 1}, "a rejection has match"},
		"lost and acknowledged": {raft.AppendAck{Envelope: e, Match: 1, Lost: true}, "without a rejection"},
		"hint behind prev":      {raft.AppendAck{Envelope: e, Rejected: true, Prev: 3, Hint: at(1, 4)}, "has the later hint"},
		"read index beyond":     {raft.ReadIndexAck{Envelope: e, Index: math.MaxUint64}, "is greater than"},
		"removed beyond":        {raft.Removed{Envelope: e, Index: math.MaxUint64}, "is greater than"},
	}
}

// TestPeerSkipsUnknownFields proves that the fields of a newer version do not change a message.
func TestPeerSkipsUnknownFields(t *testing.T) {
	unknown := protowire.AppendBytes(protowire.AppendTag(nil, 30, protowire.BytesType), []byte("of a newer version"))
	unknown = protowire.AppendFixed32(protowire.AppendTag(unknown, 31, protowire.Fixed32Type), 7)
	r := rand.New(rand.NewPCG(7, 8))
	for range 5000 {
		want := PeerEnvelope{[16]byte{1, 2}, 1 + r.Uint64()>>1, int64(r.Uint64()), randomMessage(r)}
		p := packPeer(want)
		if body := p.ProtoReflect().WhichOneof(p.ProtoReflect().Descriptor().Oneofs().Get(0)); body != nil && r.IntN(2) == 0 {
			p.ProtoReflect().SetUnknown(unknown)
			p.ProtoReflect().Mutable(body).Message().SetUnknown(unknown)
		}
		if got, err := decode(t, p); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%v is decoded as %+v: %v", p, got, err)
		}
	}
}

// TestPeerRefuses proves that a message that violates an invariant can be neither encoded nor decoded.
func TestPeerRefuses(t *testing.T) {
	for name, bad := range badMessages() {
		if out, err := EncodePeer(nil, [16]byte{1}, 1, 0, bad.m); !errors.Is(err, ErrPeerMessage) || !strings.Contains(err.Error(), bad.want) || len(out) > 0 {
			t.Errorf("%s: encoding: %d bytes, %v, want %q", name, len(out), err, bad.want)
		}
		if bad.m == nil {
			continue
		}
		p := packPeer(PeerEnvelope{Incarnation: 1, Message: bad.m})
		if _, err := decode(t, p); !errors.Is(err, ErrPeerMessage) || !strings.Contains(err.Error(), bad.want) {
			t.Errorf("%s: decoding: %v, want %q", name, err, bad.want)
		}
	}
	gap := raft.Append{From: 1, To: 2, Term: 5, Entries: []raft.Entry{{ID: raft.EntryID{Term: 1, Index: 2}}}}
	if _, err := EncodePeer(nil, [16]byte{1}, 1, 0, gap); !errors.Is(err, ErrPeerMessage) {
		t.Errorf("a gap before the first entry: %v", err)
	}
}

func decode(t *testing.T, p *peerpb.PeerMessage) (PeerEnvelope, error) {
	t.Helper()
	encoded, err := proto.Marshal(p)
	if err != nil {
		t.Fatal(err)
	}
	return DecodePeer(encoded)
}

// TestPeerRefusesFrames proves that the fields outside of the body are checked too.
func TestPeerRefusesFrames(t *testing.T) {
	whole := func(change func(*peerpb.PeerMessage)) *peerpb.PeerMessage {
		p := &peerpb.PeerMessage{Cluster: make([]byte, 16), From: 1, To: 2, Term: 1, Incarnation: 1,
			Body: &peerpb.PeerMessage_Heartbeat{Heartbeat: &peerpb.Heartbeat{}}}
		change(p)
		return p
	}
	tests := map[string]func(*peerpb.PeerMessage){
		"unknown body": func(p *peerpb.PeerMessage) {
			p.Body = nil
			p.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(nil, 30, protowire.BytesType), nil))
		},
		"no cluster":     func(p *peerpb.PeerMessage) { p.Cluster = nil },
		"long cluster":   func(p *peerpb.PeerMessage) { p.Cluster = make([]byte, 17) },
		"no incarnation": func(p *peerpb.PeerMessage) { p.Incarnation = 0 },
		"kind of an entry": func(p *peerpb.PeerMessage) {
			p.Body = &peerpb.PeerMessage_Append{Append: &peerpb.Append{Entries: []*peerpb.Entry{{Term: 1, Kind: 256}}}}
		},
	}
	if _, err := decode(t, whole(func(*peerpb.PeerMessage) {})); err != nil {
		t.Fatalf("a whole message: %v", err)
	}
	for name, change := range tests {
		if _, err := decode(t, whole(change)); !errors.Is(err, ErrPeerMessage) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := DecodePeer([]byte{0xff}); !errors.Is(err, ErrFrame) {
		t.Errorf("garbage: %v", err)
	}
	if _, err := DecodePeer(make([]byte, MaxPeerFrame+1)); !errors.Is(err, ErrFrameTooLarge) {
		t.Errorf("too long: %v", err)
	}
}

// TestPeerLargestEntry proves that an entry of the maximum size fits into a frame, and that a larger one is refused.
func TestPeerLargestEntry(t *testing.T) {
	m := raft.Append{From: 1, To: 2, Term: 1,
		Entries: []raft.Entry{{ID: raft.EntryID{Term: 1, Index: 1}, Data: make([]byte, maxEntry)}}}
	encoded, err := EncodePeer(nil, [16]byte{1}, 1, 0, m)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := DecodePeer(encoded); err != nil || len(got.Message.(raft.Append).Entries[0].Data) != maxEntry {
		t.Errorf("decoding it: %v", err)
	}
	m.Entries[0].Data = append(m.Entries[0].Data, 0)
	if _, err := EncodePeer(nil, [16]byte{1}, 1, 0, m); !errors.Is(err, ErrPeerMessage) {
		t.Errorf("one byte more: %v", err)
	}
	m.Entries = []raft.Entry{{ID: raft.EntryID{Term: 1, Index: 1}, Data: make([]byte, maxEntry/2+1)}}
	m.Entries = append(m.Entries, raft.Entry{ID: raft.EntryID{Term: 1, Index: 2}, Data: make([]byte, maxEntry/2+64<<10)})
	if _, err := EncodePeer(nil, [16]byte{1}, 1, 0, m); !errors.Is(err, ErrFrameTooLarge) {
		t.Errorf("two entries that together are too long: %v", err)
	}
}

// FuzzDecodePeer proves that decoding never panics, and that an accepted message is unchanged after encoding and
// decoding.
func FuzzDecodePeer(f *testing.F) {
	r := rand.New(rand.NewPCG(5, 6))
	for range 30 {
		encoded, err := EncodePeer(nil, [16]byte{1}, 1, 2, randomMessage(r))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(encoded)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		got, err := DecodePeer(b)
		if err != nil {
			if !errors.Is(err, ErrFrame) && !errors.Is(err, ErrPeerMessage) {
				t.Errorf("the error does not wrap its cause: %v", err)
			}
			return
		}
		encoded, err := EncodePeer(nil, got.Cluster, got.Incarnation, got.Clock, got.Message)
		if err != nil {
			t.Fatalf("an accepted message cannot be sent: %v", err)
		}
		if again, err := DecodePeer(encoded); err != nil || !reflect.DeepEqual(again, got) {
			t.Fatalf("got %+v, %v, want %+v", again, err, got)
		}
	})
}

func benchmarkAppend(entries int) raft.Append {
	m := raft.Append{From: 1, To: 2, Term: 7, Prev: raft.EntryID{Term: 7, Index: 1 << 20}, Commit: 1 << 20}
	for i := range entries {
		m.Entries = append(m.Entries, raft.Entry{ID: raft.EntryID{Term: 7, Index: m.Prev.Index + raft.Index(i) + 1}, Data: make([]byte, 200)})
	}
	return m
}

func BenchmarkEncodePeer(b *testing.B) {
	for _, entries := range []int{1, 64} {
		b.Run(fmt.Sprintf("entries=%d", entries), func(b *testing.B) {
			m := raft.Message(benchmarkAppend(entries))
			var buf []byte
			b.ReportAllocs()
			for b.Loop() {
				var err error
				if buf, err = AppendPeerFrame(buf[:0], [16]byte{1}, 1, 0, m); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkDecodePeer(b *testing.B) {
	for _, entries := range []int{1, 64} {
		b.Run(fmt.Sprintf("entries=%d", entries), func(b *testing.B) {
			encoded, err := EncodePeer(nil, [16]byte{1}, 1, 0, benchmarkAppend(entries))
			if err != nil {
				b.Fatal(err)
			}
			b.ReportAllocs()
			for b.Loop() {
				if _, err := DecodePeer(encoded); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
