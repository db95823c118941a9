package session

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
)

// A session ID has 16 bytes:
//
//	0–7    creation time in Unix nanoseconds, by the cluster's clock
//	8–11   random part, which is displayed
//	12–15  hash of the user's name and the bytes before
//
// The hash prevents that another user resumes the session.
//
// A write with a key of the client has a session ID of its own, in which a hash of the key replaces time and random part.
// Its first bit is set.

// newSessionID returns a new session ID. Its first half is the cluster's age, so that the ID alone shows whether a
// session is older than another. A node that has applied few entries uses the age that its peers report.
func (sv *Server) newSessionID(user string) (id [16]byte) {
	binary.BigEndian.PutUint64(id[:8], uint64(sv.clock.Age()))
	binary.BigEndian.PutUint32(id[8:], rand.Uint32())
	return withUserHash(user, id)
}

// awaitsEntriesOf reports whether a session was created after entries that peers have reported and this node has not
// applied yet. applied is the age of the cluster according to its entries.
func (sv *Server) awaitsEntriesOf(id [16]byte, applied int64) bool {
	created := int64(binary.BigEndian.Uint64(id[:8]))
	return applied < created && created <= sv.clock.Age()
}

// keySessionID returns the session ID of a write that a user has given a key.
func keySessionID(user, key string) (id [16]byte) {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %s%s", len(user), user, key))
	copy(id[:12], sum[:])
	id[0] |= 0x80
	return withUserHash(user, id)
}

// withUserHash returns id with the user's hash as its last 4 bytes.
func withUserHash(user string, id [16]byte) [16]byte {
	sum := sha256.Sum256(append(id[:12:12], user...))
	copy(id[12:], sum[:])
	return id
}

// shownID returns the part of a session ID that is displayed.
func shownID(id [16]byte) string { return hex.EncodeToString(id[8:12]) }
