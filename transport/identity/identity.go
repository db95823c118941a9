package identity

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/rsqld/rsqld/raft"
)

// Files in the tls directory of a node.
const (
	fileAuthority    = "ca.crt"
	fileCertificate  = "node.crt"
	fileKey          = "node.key"
	fileAuthorityKey = "ca.key" // on voters only
)

// Identity contains the certificate and the key of a node, and the authorities that it trusts. It is immutable.
type Identity struct {
	Cluster Cluster
	Node    raft.ID
	// Certificate contains the node's certificate and key, followed by the certificates that others may need to verify
	// it.
	Certificate tls.Certificate
	// CA is the certificate of the authority that signed the node's certificate.
	CA *x509.Certificate
	// Authorities are the authorities that the node trusts. They may not include CA if the node was off while its
	// authority was replaced.
	Authorities Authorities
	// MemberKey returns the public key (PKIX, DER) of a member, or nil if it is not known. If the function is nil, only
	// the signature of an authority identifies a member.
	MemberKey func(raft.ID) []byte
	// Predecessors returns further certificates (DER) that the node presents to clients, see [Endorse]. It may be nil.
	Predecessors func() [][]byte
}

// newIdentity checks that certificate, authorities and key match. It does not check the validity period, because a node
// with an expired certificate can still renew it.
func newIdentity(der []byte, authorities Authorities, key ed25519.PrivateKey) (*Identity, error) {
	leaf, err := parseCertificate("the node's certificate", der)
	if err != nil {
		return nil, err
	}
	cluster, principal, err := match("the node's certificate", leaf, authorities.Trusted[0], key)
	if err != nil {
		return nil, err
	}
	if principal.Node == 0 {
		return nil, fmt.Errorf("the certificate is that of %v, not of a node", principal)
	}
	ca, err := authorities.issuer("the node's certificate", leaf)
	if err != nil {
		return nil, err
	}
	i := &Identity{Cluster: cluster, Node: principal.Node, Certificate: pair(leaf, key), CA: ca}
	return i.Trusting(authorities), nil
}

// Trusting returns a copy of the identity that trusts other authorities.
func (i *Identity) Trusting(authorities Authorities) *Identity {
	changed := *i
	changed.Authorities = authorities
	chain := append([]*x509.Certificate{i.CA}, authorities.all()...)
	changed.Certificate = pair(i.Certificate.Leaf, i.Certificate.PrivateKey.(ed25519.PrivateKey), chain...)
	return &changed
}

// match checks that a certificate is for key and has the same cluster as an authority. It returns the cluster and the
// holder.
func match(what string, leaf, ca *x509.Certificate, key ed25519.PrivateKey) (Cluster, Principal, error) {
	fail := func(err error) (Cluster, Principal, error) { return Cluster{}, Principal{}, err }
	authority, _, err := authorityOf(ca)
	if err != nil {
		return fail(err)
	}
	cluster, principal, err := holder(leaf)
	if err != nil {
		return fail(fmt.Errorf("reading %s: %w", what, err))
	}
	switch {
	case cluster != authority:
		return fail(fmt.Errorf("%s is for cluster %x and the authority's is for cluster %x", what, cluster, authority))
	case !key.Public().(ed25519.PublicKey).Equal(leaf.PublicKey):
		return fail(fmt.Errorf("%s does not match the private key", what))
	}
	return cluster, principal, nil
}

// PublicKey returns the node's public key (PKIX, DER).
func (i *Identity) PublicKey() []byte { return publicDER(i.Certificate.Leaf.PublicKey) }

// Load reads the identity from a tls directory. node.crt contains the node's certificate and that of the authority that
// signed it, ca.crt the authorities that the node trusts.
func Load(dir string) (*Identity, error) {
	authorities, err := readCertificates(filepath.Join(dir, fileAuthority), maxAuthorities)
	if err != nil {
		return nil, err
	}
	own, err := readCertificates(filepath.Join(dir, fileCertificate), 2)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, fileKey)
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading the node's identity: %w", err)
	}
	key, err := decodeKey(path, content)
	if err != nil {
		return nil, err
	}
	id, err := assemble(own, authorities, key)
	if err != nil {
		return nil, fmt.Errorf("in %s: %w", dir, err)
	}
	return id, nil
}

// assemble returns the identity in the content of the files. After a crash node.crt may be newer than ca.crt.
func assemble(own, authorities [][]byte, key ed25519.PrivateKey) (*Identity, error) {
	trusted, err := ParseAuthorities(authorities)
	if err != nil {
		return nil, err
	}
	signers := trusted
	if len(own) > 1 {
		if signers, err = ParseAuthorities(own[1:]); err != nil {
			return nil, err
		}
	}
	id, err := newIdentity(own[0], signers, key)
	if err != nil {
		return nil, err
	}
	if of, _, _ := authorityOf(trusted.Trusted[0]); of != id.Cluster {
		return nil, fmt.Errorf("the node's certificate is for cluster %x and the authority's is for cluster %x", id.Cluster, of)
	}
	return id.Trusting(trusted), nil
}

// readCertificates reads a file that contains 1 to most certificates.
func readCertificates(path string, most int) (certificates [][]byte, err error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading the node's identity: %w", err)
	}
	found, err := blocks(path, content)
	if err != nil {
		return nil, err
	}
	for _, block := range found {
		if block.Type == blockCertificate {
			certificates = append(certificates, block.Bytes)
		}
	}
	if len(found) == 0 || len(found) > most || len(certificates) != len(found) {
		return nil, fmt.Errorf("reading %s: %w: it must contain 1 to %d blocks %q, not %s", path, errPEM, most, blockCertificate, kinds(found))
	}
	return certificates, nil
}

// Save writes the identity to a tls directory, which it creates if necessary. It writes the key first, so that a crash
// never leaves a certificate without its key.
func (i *Identity) Save(dir string) error {
	if err := makeDirectory(dir); err != nil {
		return err
	}
	key, ok := i.Certificate.PrivateKey.(ed25519.PrivateKey)
	if !ok {
		return errors.New("saving the node's identity: it has no key")
	}
	if err := WriteSecret(filepath.Join(dir, fileKey), encodePEM(blockKey, keyDER(key))); err != nil {
		return err
	}
	own := slices.Concat(encodePEM(blockCertificate, i.Certificate.Leaf.Raw), encodePEM(blockCertificate, i.CA.Raw))
	if err := writePublic(filepath.Join(dir, fileCertificate), own); err != nil {
		return err
	}
	var trusted []byte
	for _, der := range i.Authorities.DER() {
		trusted = append(trusted, encodePEM(blockCertificate, der)...)
	}
	return writePublic(filepath.Join(dir, fileAuthority), trusted)
}

// LoadAuthority returns the newest authority that the node trusts and whose key is in a tls directory, or nil if there
// is none.
func (i *Identity) LoadAuthority(dir string) (*Authority, error) {
	keys, err := LoadKeys(dir)
	if err != nil {
		return nil, err
	}
	return keys.Authority(i.Authorities), nil
}
