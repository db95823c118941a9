// Package tracker, which is for rsqld's own use, implements flow control for one peer: which entries the leader has
// sent, which the peer has acknowledged, and whether the leader may send more (§10.2.2 of Ongaro's dissertation).
//
// A Progress is in one of four states:
//
//	Probe      The last common entry is unknown. The leader sends one message at a time, from Next.
//	Replicate  The logs agree up to Match. The leader sends without waiting, as far as the Window allows.
//	Stranded   The peer needs entries that the leader's log does not hold. The leader sends only heartbeats.
//	Snapshot   A stranded peer is receiving a snapshot. The leader sends only heartbeats.
//
// Answers may be lost, duplicated, delayed and reordered. These have no effect: an acknowledgement at or below Match, a
// rejection at or below Match and, in Probe, the rejection of a message that is not in flight. Only an answer ends a
// pause. After the answer to a heartbeat the leader sends an append without entries, also during a pause. A lost
// message therefore delays a peer by at most one heartbeat interval and a round trip.
//
// Indexes are of type uint64 because this package is below raft. It sends no messages, has no clock, and does not
// handle terms or the content of entries.
package tracker
