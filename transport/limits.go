package transport

import (
	"cmp"
	"fmt"
	"reflect"
	"time"
)

// Limits limits the resources that peers and clients can use on an Endpoint. A field that is 0 has the default in its
// comment.
type Limits struct {
	// Sessions is the maximum number of SQL sessions of clients, and UserSessions that of one user. The last
	// AdminSessions are reserved for administrators. Further sessions are refused with an Error frame of class busy, unless
	// Config.SessionPool has a reserve.
	// Defaults: 10,000, half of Sessions, and 16 but at most a quarter of Sessions.
	Sessions, UserSessions, AdminSessions int
	// UserBytes is the maximum size of all large requests and answers of one user in memory (see SmallFrame). Further
	// ones wait up to UserBytesWait. A single one may be larger. Defaults: 64 MiB and 10 s.
	UserBytes     int
	UserBytesWait time.Duration
	// FailedLogins is the maximum number of logins per minute with unknown credentials from one IPv4 address or IPv6
	// /64 network. Further ones are refused immediately. Credentials that the node knows are always accepted. Default:
	// 10.
	FailedLogins int
	// Relays is the maximum number of sessions that peers relay to this node. Default: 40,000.
	Relays int
	// Joins is the maximum number of concurrent join requests. Default: 16.
	Joins int
	// Strangers is the maximum number of connections of joining nodes before their request. A further connection
	// replaces an existing one. Default: 64.
	Strangers int
	// Arrivals is the maximum number of TCP connections before their session is admitted. A further connection replaces
	// an existing one that is older than 500 ms, or waits for one. Default: 256.
	Arrivals int
	// Connections is the maximum number of sockets with admitted sessions. One user may have half of them, and the last
	// 16 are reserved for administrators. Further ones are refused like sessions. Default: no limit.
	Connections int

	// Handshakes is the maximum number of concurrent handshakes. Each needs about 75 KiB. The limit does not apply to
	// peers at their known addresses. Default: 128.
	Handshakes int
	// Unvalidated is the maximum number of concurrent handshakes with addresses that are not validated, and separately
	// with addresses of peers, which may be forged too. Above it, a client must first return a token (RFC 9000 §8.1.2),
	// which needs no memory on this node. Default: 16.
	Unvalidated int
	// HandshakesPerSecond limits the processor time for handshakes with others than peers. Default: 500.
	HandshakesPerSecond int

	// QueueMessages and QueueBytes limit the queue for the ordered stream to one peer. An empty queue accepts a message
	// of any size. Defaults: 1,024 and 16 MiB.
	QueueMessages int
	QueueBytes    int

	// Handshake is the maximum pause during a handshake. A handshake may take twice as long. Default: 2 s.
	Handshake time.Duration
	// FirstFrame is the maximum time until the first frame of a stream arrives, and until the session of a client is
	// admitted. Default: 5 s.
	FirstFrame time.Duration
	// JoinRequest is the maximum time until the request of a joining node arrives. Default: 1 s.
	JoinRequest time.Duration
	// JoinAnswer is the maximum duration of OnJoin. Default: 15 s.
	JoinAnswer time.Duration
	// SnapshotStall is the maximum time without progress of a snapshot transfer, SnapshotInstall that for the
	// installation of each 4 GiB. Defaults: 30 s and 10 min.
	SnapshotStall   time.Duration
	SnapshotInstall time.Duration
	// PeerSilence is the time without messages after which the connection with a peer counts as lost. Idle peers send
	// two messages in this time. A connection that delivers no data for twice this time is replaced. PeerSilence should be
	// much longer than the election timeout. Default: 2 s.
	PeerSilence time.Duration
	// StartWait is how long a starting node waits for unreachable members before it becomes active (Endpoint.Active).
	// Default: 500 ms.
	StartWait time.Duration
	// CloseGrace is how long Close waits for the last frames of sessions. Default: 300 ms.
	CloseGrace time.Duration
}

// Limits that are part of the protocol or follow from it.
const (
	// maxHeader is the maximum size of a StreamHeader in bytes, maxHello that of the first frame of a session, and
	// maxKey that of a KeyOffer or KeyReceipt.
	maxHeader = 4 << 10
	maxHello  = 4 << 10
	maxKey    = 16 << 10
	// minIncomingStreams is the minimum number of streams that a connection allows. It exceeds Limits.Sessions, so that
	// a session above that limit receives an error instead of waiting.
	minIncomingStreams = 10_000
	// peerUniStreams are the streams for the hello and the appends of a peer, and one more to detect an excess stream.
	peerUniStreams = 3
	// largestDatagram is the maximum size of a message that is sent as a datagram. It fits into a packet (largestPacket).
	largestDatagram = 1100
	// datagramQueue is the maximum number of small messages that wait for the connection with one peer. These are
	// heartbeats and votes, which are useless when they are late.
	datagramQueue = 64
)

// check returns an error if a limit is negative.
func (l Limits) check() error {
	fields := reflect.ValueOf(l)
	for i := range fields.NumField() {
		if fields.Field(i).Int() < 0 {
			return fmt.Errorf("limit %s is %v: it may not be negative", fields.Type().Field(i).Name, fields.Field(i).Interface())
		}
	}
	return nil
}

func (l Limits) withDefaults() Limits {
	l.Sessions = cmp.Or(l.Sessions, 10_000)
	l.Relays = cmp.Or(l.Relays, 40_000)
	l.UserSessions = cmp.Or(l.UserSessions, (l.Sessions+1)/2)
	l.AdminSessions = cmp.Or(l.AdminSessions, min(16, l.Sessions/4))
	l.UserBytes = cmp.Or(l.UserBytes, 64<<20)
	l.UserBytesWait = cmp.Or(l.UserBytesWait, 10*time.Second)
	l.FailedLogins = cmp.Or(l.FailedLogins, 10)
	l.Joins = cmp.Or(l.Joins, 16)
	l.Strangers = cmp.Or(l.Strangers, 64)
	l.Arrivals = cmp.Or(l.Arrivals, 256)
	l.Handshakes = cmp.Or(l.Handshakes, 128)
	l.Unvalidated = cmp.Or(l.Unvalidated, 16)
	l.HandshakesPerSecond = cmp.Or(l.HandshakesPerSecond, 500)
	l.QueueMessages = cmp.Or(l.QueueMessages, 1024)
	l.QueueBytes = cmp.Or(l.QueueBytes, 16<<20)
	l.Handshake = cmp.Or(l.Handshake, 2*time.Second)
	l.FirstFrame = cmp.Or(l.FirstFrame, 5*time.Second)
	l.JoinRequest = cmp.Or(l.JoinRequest, time.Second)
	l.JoinAnswer = cmp.Or(l.JoinAnswer, 15*time.Second)
	l.SnapshotStall = cmp.Or(l.SnapshotStall, 30*time.Second)
	l.SnapshotInstall = cmp.Or(l.SnapshotInstall, 10*time.Minute)
	l.PeerSilence = cmp.Or(l.PeerSilence, 2*time.Second)
	l.StartWait = cmp.Or(l.StartWait, 500*time.Millisecond)
	l.CloseGrace = cmp.Or(l.CloseGrace, 300*time.Millisecond)
	return l
}
