package db

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/transport/identity"
)

// renewFiles replaces the credentials in the data directory that depend on an older authority than the newest. It
// cannot replace copies in other places: `rsqld user list` marks their users until an administrator issues new
// credentials.
func (n *Node) renewFiles(known identity.Authorities) error {
	if err := n.renewAdminFile(known); err != nil {
		return fmt.Errorf("renewing %s: %w", datadir.AdminFile, err)
	}
	if err := n.renewJoinToken(known); err != nil {
		return fmt.Errorf("renewing %s: %w", datadir.JoinToken, err)
	}
	return nil
}

// renewAdminFile renews the certificate of the first administrator. The time of issue remains, so that a revoked
// certificate remains revoked.
func (n *Node) renewAdminFile(known identity.Authorities) error {
	path := n.dir.File(datadir.AdminFile)
	credential, err := identity.LoadCredential(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, identity.ErrCredential) {
		return nil // the file was removed or replaced
	}
	if err != nil || credential.Cluster != n.clusterID || identity.Number(credential.CA) >= known.Newest() {
		return err
	}
	signer, err := n.newestSigner()
	if err != nil {
		return nil // this node is no longer a voter; an administrator can issue a new credential
	}
	renewed, err := signer.NewUserCredential(credential.Name, credential.Issued)
	if err != nil {
		return err
	}
	n.log.Info("renewed the administrator's credential", "node", n.self.Node, "file", path)
	return identity.WriteSecret(path, renewed.PEM())
}

// renewJoinToken updates the authority in the join token and keeps its secret. The secret remains safe because joining
// nodes never send it, so the old authority's key does not reveal it.
func (n *Node) renewJoinToken(known identity.Authorities) error {
	path := n.dir.File(datadir.JoinToken)
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	token, err := identity.ParseToken(string(content))
	if err != nil {
		return nil // the file was replaced
	}
	newest := known.Trusted[0]
	if _, ours := n.engine.Token(token.ID()); !ours || token.Matches(newest.Raw) {
		return nil
	}
	token.Pin(newest)
	return identity.WriteSecret(path, []byte(token.String()+"\n"))
}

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
