package wire

import (
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/peerpb"
)

// packPeer converts a message to the type that is generated from peer.proto.
func packPeer(envelope PeerEnvelope) *peerpb.PeerMessage {
	m, e := envelope.Message, envelope.Message.Header()
	p := &peerpb.PeerMessage{Cluster: envelope.Cluster[:], From: uint64(e.From), To: uint64(e.To), Incarnation: envelope.Incarnation,
		Term: uint64(e.Term), Clock: uint64(envelope.Clock)}
	switch m := m.(type) {
	case raft.Append:
		p.Body = &peerpb.PeerMessage_Append{Append: &peerpb.Append{
			Prev: packID(m.Prev), Entries: packEntries(m.Entries), Commit: uint64(m.Commit), Round: m.Round,
			ElectionTicks: uint32(m.ElectionTicks)}}
	case raft.AppendAck:
		p.Body = &peerpb.PeerMessage_AppendAck{AppendAck: &peerpb.AppendAck{
			Match: uint64(m.Match), Rejected: m.Rejected, Prev: uint64(m.Prev), Hint: packID(m.Hint), Round: m.Round,
			Lost: m.Lost, Diverged: m.Diverged, Expecting: m.Expecting, Last: uint64(m.Last)}}
	case raft.Heartbeat:
		p.Body = &peerpb.PeerMessage_Heartbeat{Heartbeat: &peerpb.Heartbeat{
			Match: packID(m.Match), Commit: packID(m.Commit), Round: m.Round, Silent: m.Silent,
			ElectionTicks: uint32(m.ElectionTicks), Foreign: uint64(m.Foreign), Alone: m.Alone}}
	case raft.HeartbeatAck:
		p.Body = &peerpb.PeerMessage_HeartbeatAck{HeartbeatAck: &peerpb.HeartbeatAck{
			Round: m.Round, Last: uint64(m.Last), Diverged: m.Diverged}}
	case raft.Vote:
		p.Body = &peerpb.PeerMessage_Vote{Vote: &peerpb.Vote{Last: packID(m.Last), Pre: m.Pre, Transfer: m.Transfer,
			ElectionTicks: uint32(m.ElectionTicks)}}
	case raft.VoteAck:
		p.Body = &peerpb.PeerMessage_VoteAck{VoteAck: &peerpb.VoteAck{Pre: m.Pre, Granted: m.Granted}}
	case raft.TimeoutNow:
		p.Body = &peerpb.PeerMessage_TimeoutNow{TimeoutNow: &peerpb.TimeoutNow{Last: packID(m.Last), Commit: uint64(m.Commit)}}
	case raft.ReadIndex:
		p.Body = &peerpb.PeerMessage_ReadIndex{ReadIndex: &peerpb.ReadIndex{Seq: m.Seq}}
	case raft.ReadIndexAck:
		p.Body = &peerpb.PeerMessage_ReadIndexAck{ReadIndexAck: &peerpb.ReadIndexAck{
			Seq: m.Seq, Index: uint64(m.Index), Rejected: m.Rejected}}
	case raft.Removed:
		p.Body = &peerpb.PeerMessage_Removed{Removed: &peerpb.Removed{Index: uint64(m.Index)}}
	case Clock:
		p.Age, p.Space = uint64(m.Age), &peerpb.Space{Free: m.Space.Free, Reserve: m.Space.Reserve, Room: m.Space.Room, Applied: m.Space.Applied}
	}
	return p
}

func packID(id raft.EntryID) *peerpb.EntryID {
	if id == (raft.EntryID{}) {
		return nil
	}
	return &peerpb.EntryID{Term: uint64(id.Term), Index: uint64(id.Index)}
}

func packEntries(entries []raft.Entry) []*peerpb.Entry {
	packed := make([]*peerpb.Entry, len(entries))
	for i, entry := range entries {
		packed[i] = &peerpb.Entry{Term: uint64(entry.ID.Term), Kind: uint32(entry.Kind), Data: entry.Data}
	}
	return packed
}

// unpackPeer is the inverse of packPeer. It does not check the invariants of the message.
func unpackPeer(p *peerpb.PeerMessage) (raft.Message, error) {
	e := raft.Envelope{From: raft.ID(p.From), To: raft.ID(p.To), Term: raft.Term(p.Term)}
	switch body := p.Body.(type) {
	case *peerpb.PeerMessage_Append:
		return unpackAppend(e, body.Append)
	case *peerpb.PeerMessage_AppendAck:
		m := body.AppendAck
		return raft.AppendAck{Envelope: e, Match: raft.Index(m.Match), Rejected: m.Rejected, Prev: raft.Index(m.Prev),
			Hint: unpackID(m.Hint), Round: m.Round, Lost: m.Lost, Diverged: m.Diverged, Expecting: m.Expecting,
			Last: raft.Index(m.Last)}, nil
	case *peerpb.PeerMessage_Heartbeat:
		m := body.Heartbeat
		return raft.Heartbeat{Envelope: e, Match: unpackID(m.Match), Commit: unpackID(m.Commit), Round: m.Round, Silent: m.Silent,
			ElectionTicks: int(m.ElectionTicks), Foreign: raft.Index(m.Foreign), Alone: m.Alone}, nil
	case *peerpb.PeerMessage_HeartbeatAck:
		m := body.HeartbeatAck
		return raft.HeartbeatAck{Envelope: e, Round: m.Round, Last: raft.Index(m.Last), Diverged: m.Diverged}, nil
	case *peerpb.PeerMessage_Vote:
		m := body.Vote
		return raft.Vote{Envelope: e, Last: unpackID(m.Last), Pre: m.Pre, Transfer: m.Transfer, ElectionTicks: int(m.ElectionTicks)}, nil
	case *peerpb.PeerMessage_VoteAck:
		return raft.VoteAck{Envelope: e, Pre: body.VoteAck.Pre, Granted: body.VoteAck.Granted}, nil
	case *peerpb.PeerMessage_TimeoutNow:
		return raft.TimeoutNow{Envelope: e, Last: unpackID(body.TimeoutNow.Last), Commit: raft.Index(body.TimeoutNow.Commit)}, nil
	case *peerpb.PeerMessage_ReadIndex:
		return raft.ReadIndex{Envelope: e, Seq: body.ReadIndex.Seq}, nil
	case *peerpb.PeerMessage_ReadIndexAck:
		m := body.ReadIndexAck
		return raft.ReadIndexAck{Envelope: e, Seq: m.Seq, Index: raft.Index(m.Index), Rejected: m.Rejected}, nil
	case *peerpb.PeerMessage_Removed:
		return raft.Removed{Envelope: e, Index: raft.Index(body.Removed.Index)}, nil
	}
	return unpackClock(e, p)
}

// unpackClock converts a message without a known body. An unknown field with a length is the body of a newer version.
func unpackClock(e raft.Envelope, p *peerpb.PeerMessage) (raft.Message, error) {
	for range delimited(p.ProtoReflect().GetUnknown()) {
		return nil, fmt.Errorf("%w: the body is of an unknown kind", ErrPeerMessage)
	}
	s := p.Space
	return Clock{e, int64(p.Age), Space{Free: s.GetFree(), Reserve: s.GetReserve(), Room: s.GetRoom(), Applied: s.GetApplied()}}, nil
}

// unpackAppend converts an Append. The indexes of its entries follow Prev.
func unpackAppend(e raft.Envelope, p *peerpb.Append) (raft.Message, error) {
	m := raft.Append{Envelope: e, Prev: unpackID(p.Prev), Commit: raft.Index(p.Commit), Round: p.Round,
		ElectionTicks: int(p.ElectionTicks), Entries: slices.Grow([]raft.Entry(nil), len(p.Entries))}
	for i, entry := range p.Entries {
		if entry.Kind > uint32(raft.EntryConfiguration) {
			return nil, fmt.Errorf("%w: entry %d of an append has the unknown kind %d", ErrPeerMessage, i, entry.Kind)
		}
		id := raft.EntryID{Term: raft.Term(entry.Term), Index: m.Prev.Index + raft.Index(i) + 1}
		m.Entries = append(m.Entries, raft.Entry{ID: id, Kind: raft.EntryKind(entry.Kind), Data: entry.Data})
	}
	return m, nil
}

func unpackID(id *peerpb.EntryID) raft.EntryID {
	return raft.EntryID{Term: raft.Term(id.GetTerm()), Index: raft.Index(id.GetIndex())}
}
