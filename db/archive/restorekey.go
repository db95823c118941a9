package archive

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/rsqld/rsqld/db/archive/archivepb"
)

// restoreKeyName returns the name of the restore key of an authority. Two epochs can have different authorities with
// the same number, so the name is a hash of the certificate.
func restoreKeyName(authority []byte) string {
	return fmt.Sprintf("restore-key/%.16x", sha256.Sum256(authority))
}

// ReadRestoreKey returns the key that Config.RestoreKey has returned for the certificate of an authority. The error
// wraps [io/fs.ErrNotExist] if the archive has none.
func ReadRestoreKey(ctx context.Context, store Store, authority []byte) ([]byte, error) {
	var object archivepb.RestoreKey
	if err := get(ctx, store, restoreKeyName(authority), &object); err != nil {
		return nil, err
	}
	return object.Pem, new(Program).check(object.Origin)
}

// storeRestoreKey stores the restore key of the newest authority, unless this node has done so since its last
// snapshot. The repetition replaces an object that is lost, or encrypted with a former key. The archive must be claimed.
func (k *keeper) storeRestoreKey(ctx context.Context) error {
	if k.config.RestoreKey == nil {
		return nil
	}
	authority, key := k.config.RestoreKey()
	name := restoreKeyName(authority)
	if key == nil || name == k.restoreKey {
		return nil
	}
	if _, err := put(ctx, k.store, name, &archivepb.RestoreKey{Origin: k.config.Program.origin(), Pem: key}); err != nil {
		return err
	}
	k.restoreKey = name
	return nil
}
