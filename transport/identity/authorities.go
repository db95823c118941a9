package identity

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// maxAuthorities bounds the number of certificates of Authorities. There are three while an authority is replaced: two
// authorities and the bridge.
const maxAuthorities = 4

// Authorities are the certificates of a cluster's authorities that a node knows. They are immutable.
type Authorities struct {
	// Trusted are the authorities whose signatures are accepted, the newest first. There are two while an authority is
	// replaced.
	Trusted []*x509.Certificate
	// Bridge is a certificate of the newest authority, signed by the previous one; nil for the first authority. With
	// it, a verifier that knows only the previous authority accepts certificates of the newest.
	Bridge *x509.Certificate
}

// errAuthorities is wrapped by errors about certificates that are not the authorities of one cluster.
var errAuthorities = errors.New("not the authorities of a cluster")

// ParseAuthorities is the inverse of [Authorities.DER].
func ParseAuthorities(certificates [][]byte) (a Authorities, err error) {
	if a, err = parseAuthorities(certificates); err != nil {
		return Authorities{}, fmt.Errorf("%w: %w", errAuthorities, err)
	}
	return a, nil
}

func parseAuthorities(certificates [][]byte) (a Authorities, err error) {
	if len(certificates) == 0 || len(certificates) > maxAuthorities {
		return a, fmt.Errorf("there are %d certificates, but 1 to %d are allowed", len(certificates), maxAuthorities)
	}
	var cluster Cluster
	previous := uint64(0)
	for i, der := range certificates {
		certificate, err := parseCertificate("an authority's certificate", der)
		if err != nil {
			return a, err
		}
		of, number, err := authorityOf(certificate)
		switch {
		case err != nil:
			return a, err
		case i > 0 && of != cluster:
			return a, fmt.Errorf("they belong to different clusters, %x and %x", cluster, of)
		case certificate.CheckSignatureFrom(certificate) != nil:
			if i != len(certificates)-1 || i == 0 || number != a.Newest() {
				return a, fmt.Errorf("the certificate of authority %d is signed by another authority and is not the last one", number)
			}
			a.Bridge = certificate
		case i > 0 && number >= previous:
			return a, fmt.Errorf("authority %d follows authority %d, but the newest must be first", number, previous)
		default:
			a.Trusted = append(a.Trusted, certificate)
		}
		cluster, previous = of, number
	}
	return a, nil
}

// DER returns the certificates, the bridge last.
func (a Authorities) DER() (certificates [][]byte) {
	for _, certificate := range a.all() {
		certificates = append(certificates, certificate.Raw)
	}
	return certificates
}

func (a Authorities) all() []*x509.Certificate {
	if a.Bridge == nil {
		return a.Trusted
	}
	return append(slices.Clip(a.Trusted), a.Bridge)
}

// Newest returns the number of the newest authority. The first authority of a cluster has the number 1, and each
// successor the next one.
func (a Authorities) Newest() uint64 { return Number(a.Trusted[0]) }

// String returns the numbers of the trusted authorities.
func (a Authorities) String() string {
	var numbers []string
	for _, ca := range a.Trusted {
		numbers = append(numbers, strconv.FormatUint(Number(ca), 10))
	}
	return strings.Join(numbers, ", ")
}

// Equal reports whether both trust the same authorities.
func (a Authorities) Equal(b Authorities) bool {
	return slices.EqualFunc(a.Trusted, b.Trusted, (*x509.Certificate).Equal)
}

// Number returns the number of an authority from its certificate, or zero if the certificate is not that of an
// authority.
func Number(ca *x509.Certificate) uint64 {
	_, number, err := authorityOf(ca)
	if err != nil {
		return 0
	}
	return number
}

// issuer returns the authority that signed a certificate.
func (a Authorities) issuer(what string, leaf *x509.Certificate) (*x509.Certificate, error) {
	var failed error
	for _, ca := range a.Trusted {
		if failed = leaf.CheckSignatureFrom(ca); failed == nil {
			return ca, nil
		}
	}
	return nil, fmt.Errorf("%s was not signed by the given authority: %w", what, failed)
}

// trust contains what one end of a connection accepts from the other.
type trust struct {
	authorities []*x509.Certificate
	// key returns the public key (PKIX, DER) of a member, or nil if it is not known. The function may be nil.
	key func(raft.ID) []byte
}

// verifyHolder verifies the holder of a certificate. It does not check the validity period. A member is recognised by
// its key, whichever authority signed the certificate: members accept each other if one of them was off while the
// authority was replaced, and an authority cannot create a certificate that another node can use as the member. Any
// other holder needs the signature of a trusted authority. chain contains the certificates that the other end has sent.
func (t trust) verifyHolder(holder Principal, chain []*x509.Certificate, usage x509.ExtKeyUsage) error {
	leaf := chain[0]
	if holder.Node != 0 && t.key != nil {
		if known := t.key(holder.Node); known != nil {
			if !bytes.Equal(known, publicDER(leaf.PublicKey)) {
				return fmt.Errorf("%v joined with a different key", holder)
			}
			return nil
		}
	}
	roots, between := x509.NewCertPool(), x509.NewCertPool()
	for _, ca := range t.authorities {
		// The authority of the first release limits the length of chains, which would exclude the bridge to its successor.
		root := withoutBeginning(ca)
		root.MaxPathLen, root.MaxPathLenZero = -1, false
		roots.AddCert(root)
	}
	for _, certificate := range chain[1:min(len(chain), 1+maxAuthorities)] {
		between.AddCert(withoutBeginning(certificate))
	}
	_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: leaf.NotAfter})
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		return fmt.Errorf("the certificate of %v is signed by an authority that is not trusted here, possibly one that was replaced: %w", holder, err)
	}
	if err != nil {
		return fmt.Errorf("the certificate of %v: %w", holder, err)
	}
	return nil
}

// withoutBeginning returns a copy of an authority's certificate that is valid even if its signer's clock was ahead.
func withoutBeginning(ca *x509.Certificate) *x509.Certificate {
	valid := *ca
	valid.NotBefore = time.Time{}
	return &valid
}
