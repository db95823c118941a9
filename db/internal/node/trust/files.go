package trust

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/transport/identity"
)

// renewFiles replaces the credentials in the data directory that depend on an older authority than the newest. It
// cannot replace copies in other places: `rsqld user list` marks their users until an administrator issues new
// credentials.
func (kp *Keeper) renewFiles(known identity.Authorities) error {
	if err := kp.renewAdminFile(known); err != nil {
		return fmt.Errorf("renewing %s: %w", datadir.AdminFile, err)
	}
	if err := kp.renewJoinToken(known); err != nil {
		return fmt.Errorf("renewing %s: %w", datadir.JoinToken, err)
	}
	return nil
}

// renewAdminFile renews the certificate of the first administrator. The time of issue remains, so that a revoked
// certificate remains revoked.
func (kp *Keeper) renewAdminFile(known identity.Authorities) error {
	path := kp.dir.File(datadir.AdminFile)
	credential, err := identity.LoadCredential(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, identity.ErrCredential) {
		return nil // the file was removed or replaced
	}
	if err != nil || credential.Cluster != kp.clusterID {
		return err
	}
	// A cluster that was founded with its clock in 1970 has a credential that expires when the clock is set.
	if identity.Number(credential.CA) >= known.Newest() && time.Now().Before(credential.Certificate.Leaf.NotAfter) {
		return nil
	}
	signer, err := kp.NewestSigner()
	if err != nil {
		return nil // this node is no longer a voter; an administrator can issue a new credential
	}
	renewed, err := signer.NewUserCredential(credential.Name, credential.Issued)
	if err != nil {
		return err
	}
	kp.log.Info("renewed the administrator's credential", watch.Hidden, "node", kp.self.Node, "file", path)
	return identity.WriteSecret(path, renewed.PEM())
}

// renewJoinToken updates the authority in the join token and keeps its secret. The secret remains safe because joining
// nodes never send it, so the old authority's key does not reveal it.
func (kp *Keeper) renewJoinToken(known identity.Authorities) error {
	path := kp.dir.File(datadir.JoinToken)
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
	if _, ours := kp.engine.Token(token.ID()); !ours || token.Matches(newest.Raw) {
		return nil
	}
	token.Pin(newest)
	return identity.WriteSecret(path, []byte(token.String()+"\n"))
}

// removeUnfinished removes the temporary files of identity.WriteSecret. They may contain keys that this node must no
// longer have.
func removeUnfinished(dir *datadir.Dir) (err error) {
	for _, name := range []string{"tls/*", datadir.AdminFile, datadir.JoinToken, datadir.JoiningKey} {
		found, failed := fs.Glob(os.DirFS(dir.Path), name+".[0-9]*.new")
		err = errors.Join(err, failed)
		for _, path := range found {
			err = errors.Join(err, os.Remove(dir.File(path)))
		}
	}
	return err
}
