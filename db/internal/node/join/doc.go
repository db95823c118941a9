// Package join is the side of a new node in a join, and founds a cluster.
//
// A [Joiner] runs once, before the node opens its database. It leaves a data directory with a certificate, a log and node.json.
// A join that was interrupted continues with the same key. Package member is the side of the cluster.
//
// A node without --join founds a cluster, unless packets arrive at its address, which show that a cluster misses a
// member there. It cannot notice a cluster whose members are all down.
//
// # Names and addresses
//
// If a connected member has the address of a joining node, the new node waits. If a member has its name, a default name
// gets a number, and a name from --name is refused. A member uses the addresses of --join only to find the others while
// it knows no leader, and to look for another cluster ([Watcher]).
//
// # Protocol
//
//  1. The new node connects and receives the certificates of the member and its authority. It compares the authority
//     with the fingerprint in its join token before it sends anything.
//  2. It proves that it knows the token with a signature over the exporter of the TLS connection, its certificate
//     request and its other properties. The token itself is not sent. The cluster stores only a public key, which can
//     verify a proof but not create one.
//  3. The leader writes the use of the token into the log. The entry gives the new node the next id and a unique
//     name. The leader signs the certificate, adds the node as a learner, and answers with the certificate, the
//     authorities and the members.
//  4. The new node starts as a member. When it has caught up, the leader sends it the key of the authority. When the
//     node has stored the key, the leader promotes it to a voter, unless it asked to remain a learner.
//
// Nodes that share a join secret use no token, because they are started before the cluster and its authority exist.
// The new node accepts any certificate. It sends an HMAC-SHA256 over the exporter of the TLS connection and its
// request, with a key derived from the secret. If the HMAC is correct, the answer contains another one over the
// exporter, and the new node ignores answers without it. So both nodes prove that they know the secret, neither
// reveals it, and a proof is not valid on another connection, for example one that an attacker relays. An attacker
// can compare a received proof with guesses. Therefore the secret must have at least 128 random bits. The leader
// verifies the proof with the secret of its own configuration, which is never in the log.
//
// A node with a join secret and an empty data directory answers this protocol too. It sends a random id of its
// process instead of a cluster. rsqld init sends it a request with the purpose INIT. The node marks itself as
// founding, then asks all addresses of --join (purpose QUERY), and creates the cluster only if each one answers that
// it neither belongs to a cluster nor is founding one. Of two nodes that do this at the same time, at least one
// learns of the other. A query goes to every address of a name. It carries the address of its sender, and the answer
// lists the recent senders, which are asked too. Earlier releases send neither, and ignore both.
//
// Members use the same protocol to renew their certificate (renew): after two thirds of its lifetime, after it has
// expired, and after a replacement of the authority. The connection then has no client certificate. The member signs
// the request with its key, which the table of members contains.
//
// A voter receives the key of the authority on a separate stream (KeyOffer): before its promotion, when the authority
// is replaced, and after a request with the verb authority_key. It confirms the key when it has stored it on disk.
package join
