package client

import (
	"crypto/tls"

	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/internal/sqlconn"
)

// NewDialer returns a dialer with which up to own sessions with each node have their own connection.
// Its connections resume the TLS sessions of earlier ones.
func NewDialer(credential *identity.Credential, own int) *sqlconn.Dialer {
	return sqlconn.NewDialer(credential, sqlconn.SessionOptions{Resumed: tls.NewLRUClientSessionCache(0)}, own)
}
