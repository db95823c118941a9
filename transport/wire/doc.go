// Package wire, which is for rsqld's own use, encodes and decodes the messages between nodes and clients.
//
// The .proto files in this directory define and document the messages. The generated code is in sqlpb (sessions),
// peerpb (members) and joinpb (joins). Frequent messages use the code of vtprotobuf (codec.go). This package adds:
//
//   - frames: a message on a stream consists of a uvarint length and that many bytes of protobuf ([AppendFrame],
//     [ReadFrame], [ReadFrameBytes]). Each kind of message has a maximum size ([Limit]).
//   - chunks: the units of a connection that several sessions share ([Chunk]).
//   - peer messages: a [raft.Message] in the format of peerpb.PeerMessage ([EncodePeer], [AppendPeerFrame], [DecodePeer]).
//   - packed rows: [AppendRow] and its parts, [RowDecoder], [DecodeRows], [CutRow], [CutValue]. Results, the arguments of
//     statements and log entries use this format.
//   - arguments: the Go types of arguments ([ToValue]), and the check of arguments that a node receives
//     ([CheckArguments]).
//
// # Contract
//
// Decoders accept data from unauthenticated senders. They never panic. The memory that they allocate is proportional to
// the data received, not to a length or a count in the data. Decoded messages satisfy the invariants of their types: a
// [raft.Append] has contiguous entries whose terms do not decrease, and no message is from or to node zero. Encoders
// check the same invariants, so that an error of a node is detected by that node.
//
// All functions are safe for concurrent use. A [RowDecoder] must be used by one goroutine at a time.
//
// # Limits
//
// The package does not open connections, has no timeouts and keeps no state. Packages that know the connection decide
// whether a message is accepted (cluster, sender, incarnation, role).
package wire
