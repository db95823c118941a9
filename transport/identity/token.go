package identity

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

// Token permits a node to join. Its text is one line,
//
//	rsqld1-<CA fingerprint>-<secret>-<check>
//
// where fingerprint and secret are 16 bytes in lower-case base32 (26 characters each). The check has four characters
// for the fingerprint and four for the secret. It detects typing errors, and in which part they are, before anything is
// sent. The zero Token is not valid.
type Token struct{ pinned }

const tokenPrefix = "rsqld1"

// errToken is wrapped by errors about a text that is not a join token. The message tells which part is wrong and never
// contains the secret.
var errToken = errors.New("not a join token")

// NewToken creates a token for the cluster of an authority's certificate.
func NewToken(ca *x509.Certificate) Token {
	return Token{newPinned(ca)}
}

// String returns the text of the token, including the secret.
func (t Token) String() string {
	return strings.Join(append([]string{tokenPrefix}, t.parts()...), "-")
}

// ParseToken parses a token. It ignores case and surrounding white space.
func ParseToken(text string) (Token, error) {
	parts := strings.Split(strings.ToLower(strings.TrimSpace(text)), "-")
	fail := func(format string, args ...any) (Token, error) {
		return Token{}, fmt.Errorf("%w: "+format, append([]any{errToken}, args...)...)
	}
	switch {
	case text == "":
		return fail("it is empty")
	case parts[0] != tokenPrefix:
		return fail("it begins with %q, not with %s-", clip(parts[0]), tokenPrefix)
	case len(parts) != 4:
		return fail("it has %d parts joined by - instead of 4: was it copied completely?", len(parts))
	}
	var token Token
	if problem := token.parse(parts[1:]); problem != "" {
		return fail("%s", problem)
	}
	return token, nil
}

// derive returns a value that is derived from the secret and does not reveal it.
func (t Token) derive(purpose string) []byte { return hash(t.secret[:], "rsqld join token ", purpose) }

// ID returns the id of the token in the cluster. It does not reveal the secret.
func (t Token) ID() [8]byte { return [8]byte(t.derive("id")) }

// private returns the key that proves the knowledge of the secret.
func (t Token) private() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(t.derive("key")) }

// Key returns the public key that verifies proofs of the secret. It cannot be used to create a proof, so the log and
// all copies of the database may contain it.
func (t Token) Key() [32]byte { return [32]byte(t.private().Public().(ed25519.PublicKey)) }

// Parameters for the exporter of the TLS connection to which a proof is bound (RFC 5705, RFC 8446 §7.5).
const (
	exporterLabel  = "EXPORTER-rsqld-join"
	exporterLength = 32
)

// Exporter returns a secret that only the two ends of a connection know. A proof that is bound to it is invalid on any
// other connection, so it cannot be replayed or forwarded.
func Exporter(state tls.ConnectionState) ([]byte, error) {
	secret, err := state.ExportKeyingMaterial(exporterLabel, nil, exporterLength)
	if err != nil {
		return nil, fmt.Errorf("exporting a secret of the connection: %w", err)
	}
	return secret, nil
}

// TLS returns the configuration for connecting to a node to join its cluster. It accepts a node of the cluster whose
// authority has the token's fingerprint, and sends no client certificate.
func (t Token) TLS() *tls.Config { return t.tls(ProtocolJoin) }

// Prove adds the token's id and a proof of its secret to a join request. All other fields that a proof covers must be
// set before.
func (t Token) Prove(request *joinpb.JoinRequest, exporter []byte) {
	id := t.ID()
	request.TokenId = id[:]
	request.Proof = ed25519.Sign(t.private(), proven(exporter, request))
}

// proven returns the message that a proof signs. It contains the exporter and the fields of the request, each with its
// length, so that different requests have different messages.
func proven(exporter []byte, request *joinpb.JoinRequest) []byte {
	var message []byte
	for _, field := range [][]byte{[]byte("rsqld join proof"), exporter, request.Csr, []byte(request.Address), []byte(request.Name),
		flag(request.Learner), flag(request.DefaultName), {byte(request.Purpose)}} {
		message = binary.BigEndian.AppendUint64(message, uint64(len(field)))
		message = append(message, field...)
	}
	return message
}

func flag(set bool) []byte {
	if set {
		return []byte{1}
	}
	return []byte{0}
}

// VerifyProof reports whether the proof in a request was created with the secret that belongs to key, on the connection
// of exporter.
func VerifyProof(key [32]byte, request *joinpb.JoinRequest, exporter []byte) bool {
	return validExporter(exporter) && ed25519.Verify(key[:], proven(exporter, request), request.Proof)
}

// validExporter reports whether a proof can be bound to exporter. Without an exporter it would be valid on any
// connection.
func validExporter(exporter []byte) bool {
	return len(exporter) == exporterLength && !bytes.Equal(exporter, make([]byte, exporterLength))
}
