// Package transport, which is for rsqld's own use, is the network endpoint of a node: a UDP socket on which QUIC
// carries the consensus messages of members and join requests, and listeners for the sessions of clients.
//
// # Model
//
// An [Endpoint] listens and dials on the same socket. The protocol (ALPN) determines which credential the other end
// must present, and package identity verifies it:
//
//	rsqld-peer/1     QUIC: a member, one connection per pair of nodes
//	rsqld-join/1     QUIC: a new node, which proves that it knows a join token
//	rsqld-sql/1      TCP or a Unix socket: a client, one connection per session
//	rsqld-shared/1   TCP or a Unix socket: a client, up to 256 sessions per connection
//
// [Endpoint.SetPeers] sets the members. The endpoint dials each member until it answers, and again after a lost
// connection. It detects a silent peer after [Limits].PeerSilence. If both sides dial at the same time, the connection
// that the node with the lower ID dialled remains. Of two connections dialled by one node, the later one remains. At
// the start of a connection, both sides send a hello with cluster, nodes, incarnation, version and execution
// versions. A peer that computes the execution version in use differently is refused.
//
// Packets have at most 1,200 bytes, so connections do not depend on the MTU of the path. A connection whose data are
// not acknowledged is replaced even if its small packets arrive (probe.go). If a node does not answer, the error says
// whether it answers on TCP (blocked.go).
//
// All addresses of a host name are tried, and its lookup has its own time. While DNS is slow or fails, the endpoint dials
// the addresses at which it has reached a member before (known.go).
//
// Nodes of different epochs do not connect. OnLaterEpoch informs the one that a recovery has left behind (epoch.go).
//
// # Two processes of one node
//
// If two processes run with copies of one data directory, one ID could vote twice and acknowledge entries with two
// logs. Therefore a node is connected with only one process of each peer, and a new process is inactive: its votes and
// acknowledgements are dropped until every reachable member has accepted it (clone.go). Of two processes, the one that
// became active first remains, or the older one if none is active. OnCloned informs the other one, and both log an
// error.
//
// Guarantee: if a member that the new process reaches, directly or through another member, is connected with another
// process of the node, the new process ends before it votes or acknowledges an entry.
//
// Limits:
//
//   - If no member receives messages of a process for longer than Limits.PeerSilence, because it was paused or
//     disconnected, a new process replaces it. The old process ends when it is connected again. Entries that only the
//     old process acknowledged are missing, as on a disk that returned to an older state (package raft, rollback.go).
//   - If a partition separates the two processes, each with some peers, both sides can have a majority. After the
//     partition the newer process ends. Entries that were committed on one side only are lost or diverge.
//   - Copies of a cluster's only member are not detected.
//   - Two processes that were resumed from one memory image have the same incarnation and are not distinguished.
//
// # Messages
//
// [Endpoint.Send] never blocks and may drop messages, as consensus allows. Heartbeats, votes and similar messages are
// datagrams. Appends and their acknowledgements use one ordered stream per direction. The sending goroutine passes a
// small message directly to QUIC, and the reading goroutine delivers it, so a write of the cluster needs no goroutine
// switch here. Messages that QUIC cannot take immediately wait in a queue with limits for messages and bytes.
// OnUnreachable reports lost messages. While a large append arrives, the last heartbeat is repeated (heartbeat.go).
//
// A message is delivered only if its cluster, sender, receiver and incarnation match its connection.
//
// # Sessions
//
// [DialSQL] opens a session for a client, which is a [Conn]: protobuf frames over TLS. [Endpoint.Relay] opens one for a
// member on behalf of a client, which is a [Stream] of their QUIC connection. OnSession serves both. A sender blocks while its
// receiver does not read. The context of a session ends when the other end closes it or disappears.
// [Endpoint.Others] passes TCP connections with other protocols to the HTTP server.
//
// A [Dialer] puts the sessions of a client with many of them on channels of shared connections. A session behaves the same
// there: it has its own flow control, and the same limits and checks apply to it.
//
// # Snapshots
//
// [Endpoint.SendSnapshot] sends the chunks of a database to a peer on a separate stream with lower priority than
// messages and sessions. The sink that the peer's OnSnapshot returns selects the missing chunks and installs the
// snapshot.
//
// # Unauthenticated connections
//
// Any host that can reach the port can send packets to it. [Limits] limits the resulting cost: concurrent handshakes,
// handshakes per second, handshakes from addresses that may be forged, joins, frames, and the time until the first
// frame. Refusals are counted ([Endpoint.Counters]) and logged at a limited rate.
//
// # Users
//
// [Limits] also limits the sessions, large frames and failed logins of each user or address, and reserves places for
// administrators. OnSession reports the user of a session with [Guest.Admit]. Messages between members are
// not subject to these limits. Therefore a user who reaches a limit does not affect elections or replication.
//
// # What it does not do
//
// The package does not interpret messages, sessions, keys and joins, stores nothing on disk, and repeats no requests.
// It does not decide about membership: it also delivers messages of a node with a valid certificate that is not a known
// peer, because this node may lack the newest members.
package transport
