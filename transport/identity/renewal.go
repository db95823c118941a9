package identity

import (
	"crypto/ed25519"
	"crypto/tls"
	"fmt"
	"time"
)

// RenewalDue reports whether the node needs a new certificate: two thirds of the lifetime of this one have passed, or
// it begins in the future because the clock of its signer was wrong.
func (i *Identity) RenewalDue(now time.Time) bool {
	return now.Before(i.Certificate.Leaf.NotBefore) || !now.Before(i.RenewAt())
}

// RenewAt returns the time at which two thirds of the certificate's lifetime have passed.
func (i *Identity) RenewAt() time.Time {
	leaf := i.Certificate.Leaf
	return leaf.NotAfter.Add(-leaf.NotAfter.Sub(leaf.NotBefore.Add(Backdate)) / 3)
}

// Renew returns the node's identity with a new certificate for the same key.
func (a *Authority) Renew(i *Identity) (*Identity, error) {
	request, err := i.Request()
	if err != nil {
		return nil, err
	}
	der, err := a.SignNode(request.CSR(), i.Node)
	if err != nil {
		return nil, err
	}
	return i.Renewed(request, der, i.Authorities.DER())
}

// Request returns a request for a new certificate for the node's key.
func (i *Identity) Request() (*Request, error) {
	key, ok := i.Certificate.PrivateKey.(ed25519.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("the node's key is a %T instead of an Ed25519 key", i.Certificate.PrivateKey)
	}
	return requestOf(key)
}

// Renewed returns the node's identity with the certificate (DER) and the authorities in the cluster's answer to a
// request.
func (i *Identity) Renewed(request *Request, certificateDER []byte, authorities [][]byte) (*Identity, error) {
	renewed, err := request.Complete(certificateDER, authorities)
	if err != nil {
		return nil, err
	}
	renewed.MemberKey, renewed.Predecessors = i.MemberKey, i.Predecessors
	if renewed.Node != i.Node || renewed.Cluster != i.Cluster {
		return nil, fmt.Errorf("the certificate belongs to node %d of cluster %x, but this is node %d of cluster %x", renewed.Node, renewed.Cluster, i.Node, i.Cluster)
	}
	return renewed, nil
}

// RenewalTLS returns the configuration for requesting a new certificate from a node of the cluster. It sends no client
// certificate, which may have expired: the signature of the request authenticates the node.
func (i *Identity) RenewalTLS() *tls.Config {
	config := clientTLS(ProtocolJoin, i.trust(), tls.Certificate{})
	config.Certificates = nil
	return config
}

// lifetime returns the validity of the certificates that the authority signs for nodes.
func (a *Authority) lifetime() time.Duration {
	if a.NodeValidity > 0 {
		return a.NodeValidity
	}
	return NodeValidity
}

// Left returns the remaining lifetime of the certificate. It is negative if the certificate has expired.
func (i *Identity) Left(now time.Time) time.Duration { return i.Certificate.Leaf.NotAfter.Sub(now) }
