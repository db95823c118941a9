package wire

import "encoding/binary"

// The field confirmers of a request is a sequence of followers. Each has 16 bytes: the id of its node and the
// incarnation of its process, both big-endian.
const confirmerBytes = 16

// maxConfirmers is the maximum number of members of a cluster.
const maxConfirmers = 64

// AppendConfirmer appends a follower to the field confirmers of a request.
func AppendConfirmer(confirmers []byte, node, incarnation uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(confirmers, node), incarnation)
}

// HasConfirmer reports whether the field confirmers names a process of a node. A malformed field names none.
func HasConfirmer(confirmers []byte, node, incarnation uint64) bool {
	if len(confirmers)%confirmerBytes != 0 || len(confirmers) > maxConfirmers*confirmerBytes {
		return false
	}
	for rest := confirmers; len(rest) > 0; rest = rest[confirmerBytes:] {
		if binary.BigEndian.Uint64(rest) == node && binary.BigEndian.Uint64(rest[8:]) == incarnation {
			return true
		}
	}
	return false
}
