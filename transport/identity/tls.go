package identity

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// Protocols (ALPN) of a node. The protocol determines which certificate the client must send.
const (
	ProtocolPeer = "rsqld-peer/1"
	ProtocolSQL  = "rsqld-sql/1"
	ProtocolJoin = "rsqld-join/1"
	// ProtocolShared carries several sessions of ProtocolSQL.
	ProtocolShared = "rsqld-shared/1"
)

// protocolHTTP is the protocol of HTTPS connections between nodes.
const protocolHTTP = "http/1.1"

// ErrUntrusted is wrapped by errors about a connection whose other end is not authenticated.
var ErrUntrusted = errors.New("not trusted")

// audience is the kind of certificate that one end of a connection requires.
type audience uint8

const (
	nobody audience = iota
	nodes
	clients
)

// callers maps each protocol to the kind of client certificate that the server requires.
var callers = map[string]audience{ProtocolPeer: nodes, ProtocolSQL: clients, ProtocolShared: clients, ProtocolJoin: nobody}

// ServerTLS returns the configuration of a node's listener for protocols. Without arguments it accepts all protocols.
func (i *Identity) ServerTLS(protocols ...string) *tls.Config {
	if len(protocols) == 0 {
		protocols = []string{ProtocolPeer, ProtocolShared, ProtocolSQL, ProtocolJoin}
	}
	config := &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{i.Certificate},
		NextProtos:   protocols,
		// A joiner has no certificate. verify returns an error if one is missing and required.
		ClientAuth: tls.RequestClientCert,
		VerifyConnection: func(state tls.ConnectionState) error {
			wanted, known := callers[state.NegotiatedProtocol]
			if !known {
				return fmt.Errorf("%w: the client supports none of %v", ErrUntrusted, protocols)
			}
			if wanted == nobody || wanted == clients && len(state.PeerCertificates) == 0 {
				return nil // the session or the join authenticates the client with a token
			}
			return verify(state, i.trust(), wanted, x509.ExtKeyUsageClientAuth)
		},
	}
	if i.Predecessors != nil && slices.Contains(protocols, ProtocolSQL) {
		config.Certificates = nil // they would take precedence
		config.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			extended := i.Certificate
			extended.Certificate = slices.Concat(extended.Certificate, i.Predecessors())
			return &extended, nil
		}
	}
	return config
}

func (i *Identity) trust() trust { return trust{i.Authorities.Trusted, i.MemberKey} }

// Refuses returns the reason why the node would no longer accept the certificate at the other end of a connection, or
// nil. It does not check the validity period, because connections may outlive certificates.
func (i *Identity) Refuses(state tls.ConnectionState) error {
	if len(state.PeerCertificates) == 0 {
		return nil
	}
	_, principal, err := holder(state.PeerCertificates[0])
	if err == nil {
		err = i.trust().verifyHolder(principal, state.PeerCertificates, x509.ExtKeyUsageClientAuth)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUntrusted, err)
	}
	return nil
}

// PeerTLS returns the configuration for connecting to another node of the cluster. The caller must check which node
// answered ([PrincipalOf]).
func (i *Identity) PeerTLS() *tls.Config { return clientTLS(ProtocolPeer, i.trust(), i.Certificate) }

// HTTPTLS returns the configuration for HTTPS connections to another node of the cluster. It accepts no other node.
func (i *Identity) HTTPTLS(node raft.ID) *tls.Config {
	config := clientTLS(protocolHTTP, i.trust(), i.Certificate)
	isNode := config.VerifyConnection
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if err := isNode(state); err != nil {
			return err
		}
		if found, err := NodeOf(state); err != nil || found != node {
			return errors.Join(err, fmt.Errorf("%w: node %d answers at the address of node %d", ErrUntrusted, found, node))
		}
		return nil
	}
	return config
}

// ClientTLS returns the configuration for connecting to a node of the credential's cluster. The caller may add ProtocolShared
// to its NextProtos.
func (c *Credential) ClientTLS() *tls.Config {
	if c.token != nil {
		return c.token.tls(ProtocolSQL)
	}
	config := clientTLS(ProtocolSQL, trust{authorities: []*x509.Certificate{c.CA}}, c.Certificate)
	if c.issuer != nil {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			renewed, err := c.issuer.NewCredential(c.Name, c.Role)
			if err != nil {
				return nil, fmt.Errorf("renewing the certificate of %s: %w", c.Name, err)
			}
			return &renewed.Certificate, nil
		}
	}
	return config
}

// clientTLS returns the configuration for connecting to a trusted node with a certificate.
func clientTLS(protocol string, believed trust, certificate tls.Certificate) *tls.Config {
	config := dialTLS(protocol, func(state tls.ConnectionState) error {
		return verify(state, believed, nodes, x509.ExtKeyUsageServerAuth)
	})
	// The client sends it only after VerifyConnection has accepted the server (RFC 8446 §4.4.2).
	config.Certificates = []tls.Certificate{certificate}
	return config
}

// dialTLS returns the configuration for connecting to a server that supports the protocol and that verifyServer accepts.
func dialTLS(protocol string, verifyServer func(tls.ConnectionState) error) *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		NextProtos:         []string{protocol},
		InsecureSkipVerify: true, // VerifyConnection verifies everything except the host name
		VerifyConnection: func(state tls.ConnectionState) error {
			if state.NegotiatedProtocol == "" { // package tls refuses a protocol that was not offered
				return fmt.Errorf("%w: the server does not support %s", ErrUntrusted, protocol)
			}
			return verifyServer(state)
		},
	}
}

// verify verifies the certificate at the other end of a connection.
func verify(state tls.ConnectionState, believed trust, wanted audience, usage x509.ExtKeyUsage) error {
	fail := func(format string, args ...any) error {
		return fmt.Errorf("%w: "+format, append([]any{ErrUntrusted}, args...)...)
	}
	if state.Version < tls.VersionTLS13 {
		return fail("the connection is older than TLS 1.3")
	}
	if len(state.PeerCertificates) == 0 {
		return fail("no certificate was sent, but %s requires one", state.NegotiatedProtocol)
	}
	leaf := state.PeerCertificates[0]
	expected, _, err := authorityOf(believed.authorities[0])
	if err != nil {
		return fail("%w", err)
	}
	cluster, principal, err := holder(leaf)
	if err != nil {
		return fail("%w", err)
	}
	if cluster != expected {
		return fail("%v belongs to cluster %x, but this is cluster %x", principal, cluster, expected)
	}
	// A user cannot renew a certificate that was signed while the cluster's clocks were ahead. Its beginning protects
	// nothing, because the cluster decides at each login whether it is revoked.
	isUser := principal.Node == 0 && principal.Role == 0
	if now := time.Now(); now.After(leaf.NotAfter) {
		return fail("the certificate of %v expired at %s, and the local time is %s", principal, stamp(leaf.NotAfter), stamp(now))
	} else if now.Before(leaf.NotBefore) && !isUser {
		return fail("the certificate of %v is valid from %s, but the local time is %s: one of the two clocks is wrong", principal, stamp(leaf.NotBefore), stamp(now))
	}
	if err := believed.verifyHolder(principal, state.PeerCertificates, usage); err != nil {
		return fail("%w", err)
	}
	if principal.Node == 0 && principal.Role != 0 && leaf.NotAfter.Sub(leaf.NotBefore) > KeyHolderValidity+Backdate {
		return fail("the certificate of %v contains a role and is valid for longer than %v", principal, KeyHolderValidity)
	}
	if isNode := principal.Node != 0; isNode != (wanted == nodes) {
		return fail("%v may not use %s", principal, state.NegotiatedProtocol)
	}
	return nil
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// PrincipalOf returns the node or the client at the other end of a connection that was verified with a configuration of
// this package. It returns an error for joiners and for clients with a token, which send no certificate.
func PrincipalOf(state tls.ConnectionState) (Principal, error) {
	if len(state.PeerCertificates) == 0 {
		return Principal{}, fmt.Errorf("%w: no certificate was sent", ErrUntrusted)
	}
	_, principal, err := holder(state.PeerCertificates[0])
	return principal, err
}

// KeyOf returns the public key (PKIX, DER) of the other end of a connection, or nil if it has sent no certificate.
func KeyOf(state tls.ConnectionState) []byte {
	if len(state.PeerCertificates) == 0 {
		return nil
	}
	return publicDER(state.PeerCertificates[0].PublicKey)
}

// NodeOf returns the id of the node at the other end of a connection.
func NodeOf(state tls.ConnectionState) (raft.ID, error) {
	principal, err := PrincipalOf(state)
	if err == nil && principal.Node == 0 {
		err = fmt.Errorf("%w: %v is not a node", ErrUntrusted, principal)
	}
	return principal.Node, err
}
