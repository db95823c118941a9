package db

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
)

// Certificate returns the node's current certificate.
func (n *Node) Certificate() *tls.Certificate { return &n.keyring.Identity().Certificate }

// MemberTLS returns the configuration for HTTPS connections to another member, which must present its certificate.
func (n *Node) MemberTLS(id raft.ID) *tls.Config { return n.keyring.Identity().HTTPTLS(id) }

// JoinToken returns the path of the file with the first standing token. It returns "" if the file does not exist or the
// token is no longer valid.
func (n *Node) JoinToken() string {
	path := n.dir.File(datadir.JoinToken)
	content, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	token, err := identity.ParseToken(string(content))
	if err != nil {
		return ""
	}
	known, ok := n.engine.Token(token.ID())
	founding := n.engine.Cluster() == identity.Cluster{} // the entry that creates the token is not applied yet
	if founding || ok && known.Ended(n.clock.TokenTime()) == nil {
		return filepath.Join(n.config.dataAsGiven, datadir.JoinToken)
	}
	return ""
}

// KeyHolder returns a credential with the role admin, and the address of the node with the data directory data. The
// node may be running. Anyone who can read the files of a voter, which include the authority's key, can use it to
// regain access after all credentials are lost. Each connection gets a new certificate that is valid for ten minutes.
func KeyHolder(data string) (credential *identity.Credential, address string, err error) {
	data = datadir.Locate(data)
	fail := func(err error) (*identity.Credential, string, error) {
		return nil, "", fmt.Errorf("creating a credential from the keys in %s: %w", data, err)
	}
	self, err := datadir.ReadNode(filepath.Join(data, "node.json"))
	if err != nil {
		return fail(err)
	}
	id, err := identity.Load(filepath.Join(data, "tls"))
	if err != nil {
		return fail(err)
	}
	authority, err := id.LoadAuthority(filepath.Join(data, "tls"))
	if err != nil {
		return fail(err)
	}
	if authority == nil {
		return fail(errors.New("the directory does not contain the authority's key: use the data directory of a voter"))
	}
	if credential, err = authority.NewRenewingCredential("key-holder", identity.RoleAdmin); err != nil {
		return fail(err)
	}
	return credential, self.Address, nil
}
