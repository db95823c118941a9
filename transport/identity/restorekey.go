package identity

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net/url"
	"slices"
)

// A user's token accepts only the nodes of the authority whose fingerprint it contains. A cluster that was restored
// from a backup has another authority. Its nodes therefore also present the certificates of its predecessors:
//
//	former authority ── signs ──> restore key ── signs ──> authority of the restored cluster
//
// The certificate of a restore key is not that of an authority, a node or a client, so no node accepts it or anything
// that it has signed. Only clients with a user's token follow it.

// MaxPredecessors bounds the certificates of a cluster's predecessors. Each restore adds three to five.
const MaxPredecessors = 32

const restoreKeyPath = "/restore-key"

// NewRestoreKey creates a key for [Endorse], and returns it with its certificate as PEM. Its holder can impersonate a
// node to the clients whose tokens belong to the authority.
func (a *Authority) NewRestoreKey() ([]byte, error) {
	key, uri := newKey(), clusterURI(a.Cluster)
	uri.Path = restoreKeyPath
	der, err := a.sign(key.Public().(ed25519.PublicKey), &x509.Certificate{
		Subject:  pkix.Name{CommonName: fmt.Sprintf("rsqld cluster %x restore key", a.Cluster)},
		NotAfter: noExpiry, URIs: []*url.URL{uri},
	})
	if err != nil {
		return nil, err
	}
	return slices.Concat(encodePEM(blockCertificate, der), encodePEM(blockKey, keyDER(key))), nil
}

func isRestoreKey(c *x509.Certificate) bool {
	return !c.IsCA && len(c.URIs) == 1 && c.URIs[0].Path == restoreKeyPath
}

// Endorse returns the predecessors of the cluster with the authority next, completed so that the tokens of a former
// cluster accept it. former contains the authorities and the predecessors of that cluster, the newest authority first.
// Without a restore key, Endorse adds these and no proof. All certificates are DER.
func Endorse(restoreKey []byte, former, predecessors [][]byte, next []byte) ([][]byte, error) {
	all := slices.Clone(predecessors)
	for _, der := range former {
		if !slices.ContainsFunc(all, func(other []byte) bool { return bytes.Equal(other, der) }) {
			all = append(all, der)
		}
	}
	known, err := parsePredecessors(all)
	if err != nil || len(restoreKey) == 0 || len(former) == 0 {
		return all, err
	}
	ca, err := parseCertificate("the authority's certificate", next)
	if err != nil {
		return nil, err
	}
	cluster, number, err := authorityOf(ca)
	if err != nil {
		return nil, err
	}
	newest := known[slices.IndexFunc(all, func(der []byte) bool { return bytes.Equal(der, former[0]) })]
	isNext := func(c *x509.Certificate) bool {
		return bytes.Equal(c.RawSubjectPublicKeyInfo, ca.RawSubjectPublicKeyInfo)
	}
	if slices.ContainsFunc(successors(newest, known, cluster), isNext) {
		return all, nil
	}
	signer, key, err := parseRestoreKey(restoreKey)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(known, func(ca *x509.Certificate) bool { return ca.IsCA && hasSigned(ca, signer) }) {
		return nil, errors.New("the restore key belongs to another cluster or authority")
	}
	endorsed, err := signAuthority(authorityTemplate(cluster, number), signer, ca.PublicKey, key)
	if err != nil {
		return nil, err
	}
	all = append(all, signer.Raw, endorsed.Raw)
	return all, CheckPredecessors(all)
}

func parseRestoreKey(content []byte) (*x509.Certificate, ed25519.PrivateKey, error) {
	const what = "the restore key"
	found, err := blocks(what, content)
	if err != nil {
		return nil, nil, err
	}
	if len(found) != 2 || found[0].Type != blockCertificate || found[1].Type != blockKey {
		return nil, nil, fmt.Errorf("reading %s: %w: it must contain a certificate and a key, not %s",
			what, errPEM, kinds(found))
	}
	certificate, err := parseCertificate(what, found[0].Bytes)
	if err != nil {
		return nil, nil, err
	}
	if !isRestoreKey(certificate) {
		return nil, nil, fmt.Errorf("%q is not the certificate of a restore key", certificate.Subject)
	}
	key, err := parseKey(what, found[1].Bytes)
	return certificate, key, err
}

// CheckPredecessors returns an error unless a node may present some certificates (DER) as its predecessors. One that
// clients cannot parse would lock out all of them.
func CheckPredecessors(certificates [][]byte) error {
	_, err := parsePredecessors(certificates)
	return err
}

// FormerClusters returns the IDs of the clusters other than own in predecessors that CheckPredecessors has accepted.
func FormerClusters(predecessors [][]byte, own Cluster) (ids [][]byte) {
	parsed, _ := parsePredecessors(predecessors) // they were checked
	seen := map[Cluster]bool{own: true}
	for _, c := range parsed {
		if cluster, _, err := authorityOf(c); err == nil && !seen[cluster] { // the others are restore keys
			seen[cluster] = true
			ids = append(ids, cluster[:])
		}
	}
	return ids
}

func parsePredecessors(certificates [][]byte) (parsed []*x509.Certificate, _ error) {
	if len(certificates) > MaxPredecessors {
		return nil, fmt.Errorf("the tokens need %d certificates of former clusters, and at most %d are allowed: "+
			"restore without keeping the tokens", len(certificates), MaxPredecessors)
	}
	for _, der := range certificates {
		c, err := parseCertificate("the certificate of a former cluster", der)
		if err != nil {
			return nil, err
		}
		if _, _, err := authorityOf(c); err != nil && !isRestoreKey(c) {
			return nil, err
		}
		parsed = append(parsed, c)
	}
	return parsed, nil
}

// hasSigned checks only the signature, because a restore key is no authority for package x509.
func hasSigned(signer, c *x509.Certificate) bool {
	return bytes.Equal(c.RawIssuer, signer.RawSubject) &&
		signer.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}

// successors returns the authorities of a cluster that descend from first through a chain of presented certificates.
func successors(first *x509.Certificate, presented []*x509.Certificate, of Cluster) (found []*x509.Certificate) {
	rest := slices.Clone(presented[:min(len(presented), 1+maxAuthorities+MaxPredecessors)])
	for reached := []*x509.Certificate{first}; len(reached) > 0; reached = reached[1:] {
		signer := reached[0]
		if cluster, _, err := authorityOf(signer); err == nil && cluster == of {
			found = append(found, signer)
		}
		rest = slices.DeleteFunc(rest, func(c *x509.Certificate) bool {
			follows := (c.IsCA || signer.IsCA && isRestoreKey(c)) && hasSigned(signer, c)
			if follows {
				reached = append(reached, c)
			}
			return follows
		})
	}
	return found
}
