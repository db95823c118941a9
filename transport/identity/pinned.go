package identity

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base32"
	"fmt"
)

// pinned is the common part of all tokens: the cluster and a secret. As text, both are 26 characters of lower-case
// base32, followed by a check of four characters for each.
type pinned struct {
	fingerprint [16]byte // the first half of the SHA-256 of the authority's certificate
	secret      [16]byte
}

// Lengths of the parts of a token, in characters.
const (
	tokenPart  = 26
	tokenCheck = 8
)

var tokenEncoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

func newPinned(ca *x509.Certificate) pinned {
	p := pinned{fingerprint: fingerprint(ca.Raw)}
	rand.Read(p.secret[:])
	return p
}

func fingerprint(der []byte) [16]byte {
	sum := sha256.Sum256(der)
	return [16]byte(sum[:16])
}

// parts returns the fingerprint, the secret and the check as text.
func (p pinned) parts() []string {
	printed, secret := tokenEncoding.EncodeToString(p.fingerprint[:]), tokenEncoding.EncodeToString(p.secret[:])
	return []string{printed, secret, checkOf("fingerprint", printed) + checkOf("secret", secret)}
}

// checkOf returns the check of a part: 20 bits of a hash of its text.
func checkOf(part, text string) string {
	sum := sha256.Sum256([]byte("rsqld token " + part + " " + text))
	return tokenEncoding.EncodeToString(sum[:])[:tokenCheck/2]
}

// parse is the inverse of parts. It returns a description of the problem, or "". The description never contains the
// secret.
func (p *pinned) parse(parts []string) (problem string) {
	if problem := decodePart(p.fingerprint[:], parts[0]); problem != "" {
		return "its fingerprint " + problem
	}
	if problem := decodePart(p.secret[:], parts[1]); problem != "" {
		return "its secret " + problem
	}
	if problem := characters(parts[2], tokenCheck); problem != "" {
		return "the check at its end " + problem
	}
	badPrint := parts[2][:tokenCheck/2] != checkOf("fingerprint", parts[0])
	badSecret := parts[2][tokenCheck/2:] != checkOf("secret", parts[1])
	switch {
	case badPrint && badSecret:
		return "the check at its end does not match: several characters were mistyped"
	case badPrint:
		return "its fingerprint was mistyped: it does not match the check at the end"
	case badSecret:
		return "its secret was mistyped: it does not match the check at the end"
	}
	return ""
}

// clip shortens a text for an error.
func clip(text string) string {
	if len(text) > 16 {
		return text[:16] + "…"
	}
	return text
}

// characters returns a description of what is wrong with the length or the characters of a part, or "".
func characters(part string, length int) string {
	if len(part) != length {
		return fmt.Sprintf("has %d characters instead of %d", len(part), length)
	}
	for i, r := range part {
		if !(r >= 'a' && r <= 'z' || r >= '2' && r <= '7') {
			return fmt.Sprintf("has %q as character %d, but only a–z and 2–7 are allowed", r, i+1)
		}
	}
	return ""
}

// decodePart decodes 16 bytes. It returns a description of the problem, or "".
func decodePart(dst []byte, part string) string {
	if problem := characters(part, tokenPart); problem != "" {
		return problem
	}
	decoded, err := tokenEncoding.DecodeString(part)
	if err != nil || tokenEncoding.EncodeToString(decoded) != part {
		return "was mistyped: its last character is not possible"
	}
	copy(dst, decoded)
	return ""
}

// Matches reports whether a certificate (DER) is that of the authority for which the token was created.
func (p pinned) Matches(caDER []byte) bool { return fingerprint(caDER) == p.fingerprint }

// Pin replaces the authority of the token. Its secret stays the same.
func (p *pinned) Pin(ca *x509.Certificate) { p.fingerprint = fingerprint(ca.Raw) }

// tls returns the configuration for connecting to a node with a protocol. It accepts a node of the cluster whose
// authority has the fingerprint, or of a cluster that was restored from it. It sends no client certificate.
func (p pinned) tls(protocol string) *tls.Config {
	return dialTLS(protocol, func(state tls.ConnectionState) error {
		for _, ca := range state.PeerCertificates[min(1, len(state.PeerCertificates)):] {
			if p.Matches(ca.Raw) {
				return verify(state, trustFrom(ca, state.PeerCertificates), nodes, x509.ExtKeyUsageServerAuth)
			}
		}
		return fmt.Errorf("%w: the node belongs to another cluster than the token, or the cluster has replaced its authority since the token was created", ErrUntrusted)
	})
}

// trustFrom returns whom a token of an authority trusts, if a server has presented a chain.
func trustFrom(ca *x509.Certificate, chain []*x509.Certificate) trust {
	own, _, _ := authorityOf(ca) // verify reports both errors
	if cluster, _, _ := holder(chain[0]); cluster != own {
		if found := successors(ca, chain[1:], cluster); found != nil {
			return trust{authorities: found}
		}
	}
	return trust{authorities: []*x509.Certificate{ca}}
}
