package identity

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
)

const (
	blockCertificate = "CERTIFICATE"
	blockKey         = "PRIVATE KEY"
)

// maxFile bounds the files that this package reads, in bytes. They have a few kilobytes.
const maxFile = 1 << 20

// errPEM is wrapped by errors about a file that does not have the required PEM blocks.
var errPEM = errors.New("malformed PEM")

// blocks returns the PEM blocks of a file. Text outside of blocks is an error, so that a damaged file is not accepted
// as a shorter one.
func blocks(what string, content []byte) ([]*pem.Block, error) {
	if len(content) > maxFile {
		return nil, fmt.Errorf("reading %s: %w: it has %d bytes, but at most %d are allowed", what, errPEM, len(content), maxFile)
	}
	var found []*pem.Block
	for rest := bytes.TrimSpace(content); len(rest) > 0; rest = bytes.TrimSpace(rest) {
		if !bytes.HasPrefix(rest, []byte("-----BEGIN ")) {
			return nil, fmt.Errorf("reading %s: %w: block %d does not begin with -----BEGIN", what, errPEM, len(found)+1)
		}
		block, after := pem.Decode(rest)
		// pem.Decode skips a malformed block, so the block that it returns must be the first one in rest.
		if block == nil || bytes.Count(rest[:len(rest)-len(after)], []byte("-----BEGIN ")) != 1 {
			return nil, fmt.Errorf("reading %s: %w: block %d is damaged or cut off", what, errPEM, len(found)+1)
		}
		found, rest = append(found, block), after
	}
	return found, nil
}

// decodeKey returns the private key in a file that contains nothing else.
func decodeKey(what string, content []byte) (ed25519.PrivateKey, error) {
	found, err := blocks(what, content)
	if err != nil {
		return nil, err
	}
	if len(found) != 1 || found[0].Type != blockKey {
		return nil, fmt.Errorf("reading %s: %w: it must contain one block %q, not %s", what, errPEM, blockKey, kinds(found))
	}
	return parseKey(what, found[0].Bytes)
}

func kinds(found []*pem.Block) string {
	if len(found) == 0 {
		return "none"
	}
	var names []string
	for _, block := range found {
		names = append(names, block.Type)
	}
	return fmt.Sprintf("%q", names)
}

func parseCertificate(what string, der []byte) (*x509.Certificate, error) {
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", what, err)
	}
	if _, ok := certificate.PublicKey.(ed25519.PublicKey); !ok {
		return nil, fmt.Errorf("reading %s: %w: its key is %v instead of Ed25519", what, errCertificate, certificate.PublicKeyAlgorithm)
	}
	return certificate, nil
}

func parseKey(what string, der []byte) (ed25519.PrivateKey, error) {
	parsed, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", what, err)
	}
	key, ok := parsed.(ed25519.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("reading %s: it is a %T instead of an Ed25519 key", what, parsed)
	}
	return key, nil
}

// keyDER encodes a private key as PKCS #8. This cannot fail for an Ed25519 key.
func keyDER(key ed25519.PrivateKey) []byte {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		panic(fmt.Sprintf("identity: encoding an Ed25519 key: %v", err))
	}
	return der
}

// publicDER encodes a public key as PKIX. This cannot fail for an Ed25519 key.
func publicDER(key any) []byte {
	der, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		panic(fmt.Sprintf("identity: encoding an Ed25519 public key: %v", err))
	}
	return der
}
