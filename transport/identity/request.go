package identity

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"os"
)

// errRequest is wrapped by errors about a certificate request that cannot be signed.
var errRequest = errors.New("bad certificate request")

// Request contains the private key of a joining node and its certificate request. The key is never sent.
type Request struct {
	key ed25519.PrivateKey
	csr []byte
}

// NewRequest creates a key and a request for it. The request contains no node id, because the node has none yet.
func NewRequest() (*Request, error) {
	return requestOf(newKey())
}

// Save writes the key to a file that only its owner can read. A node whose join was interrupted must join with the same
// key: the cluster then admits it once and uses its token once.
func (r *Request) Save(path string) error {
	return WriteSecret(path, encodePEM(blockKey, keyDER(r.key)))
}

// LoadRequest returns a request for the key that Save has written. The error wraps fs.ErrNotExist if there is none.
func LoadRequest(path string) (*Request, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading the key of a joining node: %w", err)
	}
	key, err := decodeKey(path, content)
	if err != nil {
		return nil, err
	}
	return requestOf(key)
}

func requestOf(key ed25519.PrivateKey) (*Request, error) {
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: pkix.Name{CommonName: "rsqld node"}}, key)
	if err != nil {
		return nil, fmt.Errorf("creating the certificate request: %w", err)
	}
	return &Request{key: key, csr: csr}, nil
}

// CSR returns the request (PKCS #10, DER).
func (r *Request) CSR() []byte { return r.csr }

// Complete returns the identity with the certificate (DER) and the authorities ([Authorities.DER]) in the cluster's
// answer. It checks that they match the request and each other.
func (r *Request) Complete(certificateDER []byte, authorities [][]byte) (*Identity, error) {
	trusted, err := ParseAuthorities(authorities)
	if err != nil {
		return nil, err
	}
	return newIdentity(certificateDER, trusted, r.key)
}

// CSRKey returns the public key (PKIX, DER) of a request after it has checked the signature, which proves that the
// sender has the private key.
func CSRKey(csr []byte) ([]byte, error) {
	request, err := parseRequest(csr)
	if err != nil {
		return nil, err
	}
	return publicDER(request.PublicKey), nil
}

func parseRequest(csr []byte) (*x509.CertificateRequest, error) {
	request, err := x509.ParseCertificateRequest(csr)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errRequest, err)
	}
	if _, ok := request.PublicKey.(ed25519.PublicKey); !ok {
		return nil, fmt.Errorf("%w: its key is %v instead of Ed25519", errRequest, request.PublicKeyAlgorithm)
	}
	if err := request.CheckSignature(); err != nil {
		return nil, fmt.Errorf("%w: its signature does not match its key: %w", errRequest, err)
	}
	return request, nil
}
