package access

import (
	"cmp"
	"encoding/hex"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Account identifies the user of a session and the credential that authenticated it. It does not contain the user's
// rights: they are looked up in the cluster's users for each request, so that a revoked right has no effect on later
// requests.
type Account struct {
	Name string
	// Fixed is the role of an account that does not depend on the cluster's users: that of a program that embeds the
	// node, of the holder of the authority's key, and of a member that sends its own requests. It is 0 for users.
	Fixed identity.Role
	// Token is the hash of the token's secret, or zero if the client presented a certificate. Issued is the index of
	// the entry that issued the certificate.
	Token  [32]byte
	Issued raft.Index
	// Member is the node that relays the session, or 0 if the client is connected to this node. Own reports that
	// the requests are the member's own and not those of a client.
	Member raft.ID
	Own    bool
	// database is the result of Checker.Bound. Resolve sets it.
	database string
}

// Shown returns the name of the account for messages and logs.
func (a *Account) Shown() string { return cmp.Or(a.Name, "the token") }

// credential returns a description of the session's credential without its secret.
func (a *Account) credential() string {
	switch {
	case a.Token != [32]byte{}:
		return "token " + hex.EncodeToString(a.Token[:4])
	case a.Own:
		return "node"
	case a.Fixed != 0:
		return "key"
	}
	return "certificate"
}

// AccountOf returns the account of a session that a member relays.
func AccountOf(p *sqlpb.Principal) Account {
	a := Account{Name: p.Name, Issued: raft.Index(p.Issued)}
	if len(p.Token) == len(a.Token) {
		a.Token = [32]byte(p.Token)
	}
	switch p.Role {
	case sqlpb.Role_ROLE_READ, sqlpb.Role_ROLE_WRITE, sqlpb.Role_ROLE_ADMIN:
		a.Fixed = identity.StoredRole(uint8(p.Role))
	}
	return a
}

// Wire returns the account in the form that AccountOf reads.
func (a *Account) Wire() *sqlpb.Principal {
	p := &sqlpb.Principal{Name: a.Name, Issued: uint64(a.Issued)}
	if a.Fixed != 0 {
		p.Role = sqlpb.Role(a.Fixed.Stored())
	}
	if a.Token != [32]byte{} {
		p.Token = a.Token[:]
	}
	return p
}
