package hrana

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rsqld/rsqld/db/driver"
)

// streamToken identifies the next request of a stream. The protocol calls it baton. Clients receive it as base64 of:
//
//	0–7    node that has the stream
//	8–15   process: a random number that changes with each start of the node
//	16–18  hash of the savepoint whose release ends the open transaction, or zero
//	19–23  number of the stream
//	24–27  traits
//	28–31  turn: the number of requests that the stream has had
//	32–55  session and number of the commit that ends the open transaction; zero if none is known to be open
//	56–63  id of the database of this commit; missing if it is zero, which keeps the form that all versions can forward
//	last   16 bytes of the HMAC-SHA256 of the bytes before, with a key that only this process knows
//
// Other nodes need no key: they send the request to the node that the stream token names, which checks it. If that node has
// stopped, any node can find the result of the commit. The cluster permits this only to the user of the session.
type streamToken struct {
	node, process, stream uint64
	savepoint             savepointHash
	traits                traits
	turn                  uint32
	commit                driver.CommitID
}

// inTransaction reports whether the next request of the stream is known to begin in a transaction.
func (b streamToken) inTransaction() bool { return b.commit.Seq != 0 }

// statePrefix begins the stream token of a stream that has no transaction and no stored texts. The rest is the state of its session.
// Any node accepts it at any time, and no session waits for the next request. Some clients never close such streams.
const statePrefix = "state."

// statePrefixes contains the prefix of such a token for each phase that all nodes know.
var statePrefixes = map[phase]string{agreed: statePrefix, lost: "lost.", reported: "failed.", ended: "ended."}

// The phase aborted has the prefix of reported, as it has in the previous release, with which a node shares streams.
// It differs in padding of the log index, with which the state begins.
const abortedPadding, toldOpenPadding = 1, 2 // bytes

const (
	tokenContent = 56 // without the id of a database
	databaseSize = 8
	macSize      = 16

	savepointBits = 24
	streamBits    = 64 - savepointBits
)

func (s *stream) stateToken() string {
	tx, state := s.tx.afterRequest(), s.conn.State()
	if tx.phase == aborted {
		tx.phase, state = reported, padIndex(state)
		if tx.isToldOpen {
			state = padIndex(state)
		}
	}
	return statePrefixes[tx.phase] + base64.RawURLEncoding.EncodeToString(state)
}

// padIndex lengthens the varint at the beginning of a state by one byte, without changing its value.
func padIndex(state []byte) []byte {
	_, size := binary.Uvarint(state)
	if size == binary.MaxVarintLen64 { // only a client can have invented such an index
		return state
	}
	state[size-1] |= 0x80
	return slices.Insert(state, size, 0)
}

// cutState splits a token that contains the state of a session. ok is false for other tokens.
func cutState(token string) (_ phase, state string, ok bool) {
	for phase, prefix := range statePrefixes {
		if state, ok := strings.CutPrefix(token, prefix); ok {
			return phase, state, true
		}
	}
	return agreed, "", false
}

// restore gives a stream the state that cutState has returned.
func (s *stream) restore(p phase, text string) *refusal {
	state, err := base64.RawURLEncoding.DecodeString(text)
	if err == nil {
		err = s.conn.SetState(state)
	}
	if err != nil {
		return invalid(fmt.Errorf("the stream token is invalid: %w", err))
	}
	s.continued, s.tx = true, txState{phase: p}
	index, size := binary.Uvarint(state)
	if padding := size - protowire.SizeVarint(index); padding >= abortedPadding {
		s.tx = txState{phase: aborted, isToldOpen: padding == toldOpenPadding}
	}
	return nil
}

// signer signs the stream tokens of this process.
type signer struct {
	key     [sha256.Size]byte
	process uint64
}

func newSigner() *signer {
	s := new(signer)
	_, _ = rand.Read(s.key[:]) // it never fails
	s.process = binary.BigEndian.Uint64(s.mac(nil))
	return s
}

func (s *signer) mac(content []byte) []byte {
	mac := hmac.New(sha256.New, s.key[:])
	mac.Write(content)
	return mac.Sum(nil)[:macSize]
}

func (s *signer) encode(b streamToken) string {
	content := make([]byte, 0, tokenContent+databaseSize+macSize)
	stream := uint64(b.savepoint)<<streamBits | b.stream
	for _, number := range []uint64{b.node, s.process, stream, uint64(b.traits)<<32 | uint64(b.turn)} {
		content = binary.BigEndian.AppendUint64(content, number)
	}
	content = binary.BigEndian.AppendUint64(append(content, b.commit.Session[:]...), b.commit.Seq)
	if b.commit.Database != 0 {
		content = binary.BigEndian.AppendUint64(content, b.commit.Database)
	}
	return base64.RawURLEncoding.EncodeToString(append(content, s.mac(content)...))
}

// decode returns the content of a stream token. signed reports whether it has the signature of this process. ok is false if the
// text is no stream token.
func (s *signer) decode(text string) (b streamToken, signed, ok bool) {
	decoded, err := base64.RawURLEncoding.DecodeString(text)
	size := len(decoded) - macSize
	if err != nil || size != tokenContent && size != tokenContent+databaseSize {
		return b, false, false
	}
	b.node = binary.BigEndian.Uint64(decoded)
	b.process = binary.BigEndian.Uint64(decoded[8:])
	stream := binary.BigEndian.Uint64(decoded[16:])
	b.savepoint, b.stream = savepointHash(stream>>streamBits), stream%(1<<streamBits)
	b.traits = traits(binary.BigEndian.Uint32(decoded[24:]))
	b.turn = binary.BigEndian.Uint32(decoded[28:])
	b.commit = driver.CommitID{Session: [16]byte(decoded[32:]), Seq: binary.BigEndian.Uint64(decoded[48:])}
	if size > tokenContent {
		b.commit.Database = binary.BigEndian.Uint64(decoded[tokenContent:])
	}
	return b, hmac.Equal(decoded[size:], s.mac(decoded[:size])), true
}
