package db

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/transport/identity"
)

// KeyHolder returns a credential with the role admin that is valid for ten minutes, and the address of the node with
// the data directory data. The node may be running. Anyone who can read the files of a voter, which include the
// authority's key, can use it to regain access after all credentials are lost.
func KeyHolder(data string) (credential *identity.Credential, address string, err error) {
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
	if credential, err = authority.NewCredential("key-holder", identity.RoleAdmin); err != nil {
		return fail(err)
	}
	return credential, self.Address, nil
}
