package identity

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/userfile"
	"github.com/rsqld/rsqld/raft"
)

// Credential authenticates a client. It is the token of a user, or a file with three PEM blocks in any order: the
// authority's certificate, the client's certificate and its private key. It is immutable.
type Credential struct {
	Cluster Cluster
	Name    string
	// Role is the role that the certificate contains. Zero means that the cluster determines the role.
	Role Role
	// Issued is the index of the log entry that issued the certificate.
	Issued raft.Index
	// Certificate contains the client's certificate and key, followed by the authority's certificate. For a token it is
	// empty and CA is nil.
	Certificate tls.Certificate
	CA          *x509.Certificate

	token  *UserToken // may be nil
	issuer *Authority // signs a certificate for each connection; may be nil
}

// Secret returns the secret of the client's token, or nil if it uses a certificate.
func (c *Credential) Secret() []byte {
	if c.token == nil {
		return nil
	}
	return c.token.Secret()
}

// ErrCredential is wrapped by errors about the content of a credential file.
var ErrCredential = errors.New("not a usable credential")

func newCredential(der []byte, ca *x509.Certificate, key ed25519.PrivateKey) (*Credential, error) {
	leaf, err := parseCertificate("the client's certificate", der)
	if err != nil {
		return nil, err
	}
	cluster, principal, err := match("the client's certificate", leaf, ca, key)
	if err != nil {
		return nil, err
	}
	if _, err := (Authorities{Trusted: []*x509.Certificate{ca}}).issuer("the client's certificate", leaf); err != nil {
		return nil, err
	}
	if principal.Node != 0 {
		return nil, fmt.Errorf("the certificate is that of %v, not of a client", principal)
	}
	return &Credential{Cluster: cluster, Name: principal.Name, Role: principal.Role, Issued: principal.Issued, Certificate: pair(leaf, key, ca), CA: ca}, nil
}

// PEM returns the content of the credential file.
func (c *Credential) PEM() []byte {
	key := c.Certificate.PrivateKey.(ed25519.PrivateKey)
	return slices.Concat(encodePEM(blockCertificate, c.CA.Raw), encodePEM(blockCertificate, c.Certificate.Certificate[0]),
		encodePEM(blockKey, keyDER(key)))
}

// LoadCredential reads a credential file. Errors contain the name of the file. Errors about its content wrap
// [ErrCredential].
func LoadCredential(path string) (*Credential, error) {
	content, err := userfile.ReadSecret(path)
	if unusable, is := errors.AsType[*userfile.ContentError](err); is {
		return nil, fmt.Errorf("reading the credential %s: %w: %w", path, ErrCredential, unusable)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the credential: %w", err)
	}
	credential, err := ParseCredential(content)
	if err != nil {
		return nil, fmt.Errorf("reading the credential %s: %w", path, err)
	}
	return credential, nil
}

// ParseCredential parses the content of a credential file. Errors wrap [ErrCredential]. It does not check the validity
// period: both ends of a connection refuse an expired certificate.
func ParseCredential(content []byte) (*Credential, error) {
	credential, err := parseCredential(content)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCredential, err)
	}
	return credential, nil
}

func parseCredential(content []byte) (*Credential, error) {
	found, err := blocks("it", content)
	if err != nil {
		return nil, err
	}
	var parts credentialParts
	for _, block := range found {
		if err := parts.add(block); err != nil {
			return nil, err
		}
	}
	switch {
	case len(found) == 0:
		return nil, errors.New("it is empty")
	case parts.ca == nil:
		return nil, errors.New("the authority's certificate is missing")
	case parts.leaf == nil:
		return nil, errors.New("the client's certificate is missing")
	case parts.key == nil:
		return nil, errors.New("the private key is missing")
	}
	return newCredential(parts.leaf.Raw, parts.ca, parts.key)
}

// credentialParts contains the blocks of a credential that were found.
type credentialParts struct {
	ca, leaf *x509.Certificate
	key      ed25519.PrivateKey
}

func (p *credentialParts) add(block *pem.Block) error {
	switch block.Type {
	case blockKey:
		key, err := parseKey("the private key", block.Bytes)
		if err == nil && p.key != nil {
			err = errors.New("it contains more than one private key")
		}
		p.key = key
		return err
	case blockCertificate:
		certificate, err := parseCertificate("a certificate", block.Bytes)
		if err != nil {
			return err
		}
		what, place := "client", &p.leaf
		if certificate.IsCA {
			what, place = "authority", &p.ca
		}
		if *place != nil {
			return fmt.Errorf("it contains more than one %s certificate", what)
		}
		*place = certificate
		return nil
	}
	return fmt.Errorf("it contains a block %q: only CERTIFICATE and PRIVATE KEY are allowed", block.Type)
}
