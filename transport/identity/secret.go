package identity

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

// Secret is the join secret, which all nodes of a cluster can be started with. It exists before the cluster, so it
// contains no fingerprint of an authority. Instead, both ends of a connection prove that they know it, with an HMAC over
// the exporter of the TLS connection: neither end reveals it, and a proof is useless on any other connection. An attacker
// who answers a joiner can test guesses against its proof. Therefore a secret must have at least 128 random bits. The zero
// Secret is none.
type Secret struct{ key [sha256.Size]byte }

// Limits of a join secret. 32 random hexadecimal digits have 128 bits. The entropy of a text cannot be measured, but texts
// with few different characters are not random: of ten million random secrets of 32 digits, less than one has fewer than
// minSecretVariety.
const (
	minSecret        = 32
	maxSecret        = 1024
	minSecretVariety = 8
)

// errSecret is wrapped by errors about a text that is not a join secret. The message never contains the text.
var errSecret = errors.New("not a join secret")

// ParseSecret returns the secret in a text. It ignores surrounding white space.
func ParseSecret(text string) (Secret, error) {
	text = strings.TrimSpace(text)
	different := map[byte]bool{}
	for i := range len(text) {
		different[text[i]] = true
	}
	const create = "create a random one, for example with `openssl rand -hex 32`"
	switch {
	case len(text) < minSecret || len(text) > maxSecret:
		return Secret{}, fmt.Errorf("%w: it has %d characters instead of %d to %d: %s", errSecret, len(text), minSecret, maxSecret, create)
	case len(different) < minSecretVariety:
		return Secret{}, fmt.Errorf("%w: it has only %d different characters: %s", errSecret, len(different), create)
	}
	return Secret{[sha256.Size]byte(hash([]byte(text), "rsqld join secret"))}, nil
}

// hash returns the HMAC-SHA-256 of the concatenated parts.
func hash(key []byte, parts ...string) []byte {
	mac := hmac.New(sha256.New, key)
	for _, part := range parts {
		mac.Write([]byte(part))
	}
	return mac.Sum(nil)
}

// IsZero reports whether there is no secret.
func (s Secret) IsZero() bool { return s == Secret{} }

// String prevents a secret from being printed.
func (s Secret) String() string { return "(join secret)" }

// proof returns the proof of one end of a connection. The ends have different proofs, so that neither can return that of
// the other.
func (s Secret) proof(end string, message []byte) []byte {
	return hash(s.key[:], end, string(message))
}

// Prove adds a proof of the secret to a request. All other fields must be set before.
func (s Secret) Prove(request *joinpb.JoinRequest, exporter []byte) {
	request.SecretProof = s.proof("joiner ", proven(exporter, request))
}

// Verify reports whether the proof in a request was created with this secret on the connection of exporter.
func (s Secret) Verify(request *joinpb.JoinRequest, exporter []byte) bool {
	return !s.IsZero() && validExporter(exporter) && hmac.Equal(request.SecretProof, s.proof("joiner ", proven(exporter, request)))
}

// ProveAnswer adds a proof of the secret to an answer. Only a request with a valid proof may be answered with one.
func (s Secret) ProveAnswer(answer *joinpb.JoinAnswer, exporter []byte) {
	answer.SecretProof = s.proof("member ", exporter)
}

// VerifyAnswer reports whether the node at the other end of the connection of exporter knows this secret. Only then the
// content of its answer can be trusted. TLS protects it from changes.
func (s Secret) VerifyAnswer(answer *joinpb.JoinAnswer, exporter []byte) bool {
	return !s.IsZero() && validExporter(exporter) && hmac.Equal(answer.SecretProof, s.proof("member ", exporter))
}

// TLS returns the configuration for connecting to a node whose certificate cannot be verified, because the authority is
// not known yet. VerifyAnswer authenticates the node.
func (s Secret) TLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{ProtocolJoin},
		InsecureSkipVerify: true, // VerifyAnswer authenticates the node
	}
}
