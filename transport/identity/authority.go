package identity

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// Validity periods of certificates.
const (
	// NodeValidity is the validity of a node's certificate.
	NodeValidity = 90 * 24 * time.Hour
	// clientValidity is the validity of a user's certificate, which a client cannot renew.
	clientValidity = 10 * 365 * 24 * time.Hour
	// KeyHolderValidity is the validity of a certificate that contains a role. Such a certificate can be created with
	// the authority's key and cannot be revoked.
	KeyHolderValidity = 10 * time.Minute
	// Backdate is how far the validity begins in the past, so that a verifier with a slow clock accepts a new
	// certificate.
	Backdate = time.Hour
)

// noExpiry is the time that means "no well-defined expiration date" (RFC 5280 §4.1.2.5).
var noExpiry = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)

// Authority signs the certificates of a cluster. Every voter has its private key. It is immutable and safe for
// concurrent use.
type Authority struct {
	Cluster     Cluster
	Certificate *x509.Certificate
	// NodeValidity is the validity of the certificates that this authority signs for nodes. Zero selects the constant
	// NodeValidity. It must be set before the Authority is shared.
	NodeValidity time.Duration
	key          ed25519.PrivateKey
}

// NewAuthority creates the first authority of a new cluster.
func NewAuthority(cluster Cluster) (*Authority, error) {
	template := authorityTemplate(cluster, 1)
	key := newKey()
	certificate, err := signAuthority(template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return &Authority{Cluster: cluster, Certificate: certificate, key: key}, nil
}

// Successor creates an authority that replaces a. It also returns the certificates that the cluster trusts until the
// replacement is complete: those of both authorities, and that of the successor signed by a.
func (a *Authority) Successor() (*Authority, Authorities, error) {
	template := authorityTemplate(a.Cluster, Number(a.Certificate)+1)
	key := newKey()
	certificate, err := signAuthority(template, template, key.Public(), key)
	if err != nil {
		return nil, Authorities{}, err
	}
	bridge, err := signAuthority(template, a.Certificate, key.Public(), a.key)
	if err != nil {
		return nil, Authorities{}, err
	}
	next := &Authority{Cluster: a.Cluster, Certificate: certificate, NodeValidity: a.NodeValidity, key: key}
	return next, Authorities{Trusted: []*x509.Certificate{certificate, a.Certificate}, Bridge: bridge}, nil
}

func newKey() ed25519.PrivateKey {
	seed := make([]byte, ed25519.SeedSize)
	rand.Read(seed)
	return ed25519.NewKeyFromSeed(seed)
}

// authorityTemplate returns the certificate of an authority without its key and signature. It has no limit for the
// length of chains, because an authority signs its successor.
func authorityTemplate(cluster Cluster, number uint64) *x509.Certificate {
	return &x509.Certificate{
		Subject:   pkix.Name{CommonName: fmt.Sprintf("rsqld cluster %x authority %d", cluster, number)},
		NotBefore: time.Now().Add(-Backdate), NotAfter: noExpiry,
		IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign,
		URIs:     []*url.URL{authorityURI(cluster, number)},
	}
}

func signAuthority(template, parent *x509.Certificate, public crypto.PublicKey, key ed25519.PrivateKey) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, parent, public, key)
	if err != nil {
		return nil, fmt.Errorf("signing the authority's certificate: %w", err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("reading the authority's certificate back: %w", err)
	}
	return certificate, nil
}

// KeyDER returns the private key (PKCS #8), which gives full control over the cluster.
func (a *Authority) KeyDER() []byte { return keyDER(a.key) }

// SignNode returns the certificate (DER) of a node for the key in its request (PKCS #10, DER; see [Request]). It
// ignores everything else in the request.
func (a *Authority) SignNode(csr []byte, node raft.ID) ([]byte, error) {
	request, err := parseRequest(csr)
	if err != nil {
		return nil, err
	}
	return a.signNode(request.PublicKey.(ed25519.PublicKey), node)
}

func (a *Authority) signNode(key ed25519.PublicKey, node raft.ID) ([]byte, error) {
	if node == 0 {
		return nil, errors.New("signing a node's certificate: node ids begin at 1")
	}
	return a.sign(key, &x509.Certificate{
		Subject:     pkix.Name{CommonName: fmt.Sprintf("rsqld node %d", node)},
		NotAfter:    time.Now().Add(a.lifetime()),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		URIs:        []*url.URL{nodeURI(a.Cluster, node)},
	})
}

func (a *Authority) sign(key ed25519.PublicKey, template *x509.Certificate) ([]byte, error) {
	template.NotBefore = time.Now().Add(-Backdate)
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.BasicConstraintsValid = true
	der, err := x509.CreateCertificate(rand.Reader, template, a.Certificate, key, a.key)
	if err != nil {
		return nil, fmt.Errorf("signing the certificate of %s: %w", template.Subject.CommonName, err)
	}
	return der, nil
}

// NewIdentity creates the key and the certificate of the founding node.
func (a *Authority) NewIdentity(node raft.ID) (*Identity, error) {
	key := newKey()
	der, err := a.signNode(key.Public().(ed25519.PublicKey), node)
	if err != nil {
		return nil, err
	}
	return newIdentity(der, Authorities{Trusted: []*x509.Certificate{a.Certificate}}, key)
}

// NewCredential creates a credential that contains a role and is valid for [KeyHolderValidity], whether or not the
// cluster has a user with this name. It gives access to administrators who can read a voter's files and have no other
// credential.
func (a *Authority) NewCredential(name string, role Role) (*Credential, error) {
	if _, known := roles[role]; !known {
		return nil, fmt.Errorf("%v is not a role", role)
	}
	return a.newCredential(name, "role="+role.String(), KeyHolderValidity)
}

// NewRenewingCredential creates a credential with a role that keeps the authority's key in memory, and signs a new
// certificate for each connection. A copy in a file expires after [KeyHolderValidity].
func (a *Authority) NewRenewingCredential(name string, role Role) (*Credential, error) {
	credential, err := a.NewCredential(name, role)
	if err == nil {
		credential.issuer = a
	}
	return credential, err
}

// NewUserCredential creates the credential of a user. The cluster determines the permissions of the user, and refuses
// credentials that were issued before it revoked them. issued is the index of the log entry that issues the credential.
func (a *Authority) NewUserCredential(name string, issued raft.Index) (*Credential, error) {
	return a.newCredential(name, "issued="+strconv.FormatUint(uint64(issued), 10), clientValidity)
}

func (a *Authority) newCredential(name, query string, validity time.Duration) (*Credential, error) {
	if err := CheckName(name); err != nil {
		return nil, err
	}
	key := newKey()
	der, err := a.sign(key.Public().(ed25519.PublicKey), &x509.Certificate{
		Subject:     pkix.Name{CommonName: "rsqld client " + name},
		NotAfter:    time.Now().Add(validity),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		URIs:        []*url.URL{clientURI(a.Cluster, name, query)},
	})
	if err != nil {
		return nil, err
	}
	return newCredential(der, a.Certificate, key)
}

// SignClient is like [Authority.NewCredential] and returns the content of the credential file.
func (a *Authority) SignClient(name string, role Role) ([]byte, error) {
	credential, err := a.NewCredential(name, role)
	if err != nil {
		return nil, err
	}
	return credential.PEM(), nil
}

// pair returns a key and its certificate chain for crypto/tls. The chain includes the certificates of authorities,
// because a joiner knows only the fingerprint of one.
func pair(leaf *x509.Certificate, key ed25519.PrivateKey, authorities ...*x509.Certificate) tls.Certificate {
	chain := [][]byte{leaf.Raw}
	for _, ca := range authorities {
		if !slices.ContainsFunc(chain, func(der []byte) bool { return bytes.Equal(der, ca.Raw) }) {
			chain = append(chain, ca.Raw)
		}
	}
	return tls.Certificate{Certificate: chain, PrivateKey: key, Leaf: leaf}
}

func encodePEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}
