package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"

	"github.com/rsqld/rsqld/db/internal/archivepb"
)

const restoreKeys = "restore-key/"

// restoreKeyDir returns the prefix of the restore keys of an authority. Two epochs can have different authorities with
// the same number, so it is a hash of the certificate.
//
// Each process that leads adds a key of its own, and any of them serves. So one remains readable after the key that
// encrypts the archive was changed.
func restoreKeyDir(authority []byte) string {
	return fmt.Sprintf("%s%.16x/", restoreKeys, sha256.Sum256(authority))
}

var restoreKeyName = regexp.MustCompile("^" + restoreKeys + "[0-9a-f]+/[0-9a-f]+$")

// listRestoreKeys returns the restore keys below a prefix, without the files of other programs.
func listRestoreKeys(ctx context.Context, store Store, prefix string) ([]Object, error) {
	objects, err := store.List(ctx, prefix)
	return slices.DeleteFunc(objects, func(o Object) bool { return !restoreKeyName.MatchString(o.Name) }), err
}

// ReadRestoreKey returns a key that Config.RestoreKey has returned for the certificate of an authority. The error
// wraps [fs.ErrNotExist] if the archive has none, and [ErrDamaged] or [ErrKey] if none is readable.
func ReadRestoreKey(ctx context.Context, store Store, authority []byte) ([]byte, error) {
	dir := restoreKeyDir(authority)
	objects, err := listRestoreKeys(ctx, store, dir)
	if err != nil {
		return nil, readError(dir, err)
	}
	unreadable := readError(dir, fs.ErrNotExist)
	for _, o := range objects {
		var key archivepb.RestoreKey
		switch err := get(ctx, store, o.Name, &key); {
		case errors.Is(err, ErrDamaged), errors.Is(err, ErrKey):
			unreadable = err
		case err != nil:
			return nil, err
		default:
			return key.Pem, new(Program).check(key.Origin)
		}
	}
	return nil, unreadable
}

// checkRestoreKeys returns an error that names the damaged restore keys. They do not expire, so some may be encrypted
// with a key that is no longer in use.
func checkRestoreKeys(ctx context.Context, store Store) (damage error) {
	objects, err := listRestoreKeys(ctx, store, restoreKeys)
	if err != nil {
		return readError(restoreKeys, err)
	}
	for _, o := range objects {
		switch err := get(ctx, store, o.Name, new(archivepb.RestoreKey)); {
		case errors.Is(err, ErrDamaged):
			damage = errors.Join(damage, fmt.Errorf("%w; delete it, and restart the leader to store another restore key", err))
		case err != nil && !errors.Is(err, ErrKey):
			return errors.Join(damage, err)
		}
	}
	return damage
}

// storeRestoreKey stores the restore key of the newest authority, unless this node has done so since its last
// snapshot. The repetition replaces an object that is lost. The archive must be claimed.
func (s *shared) storeRestoreKey(ctx context.Context) error {
	if s.config.RestoreKey == nil {
		return nil
	}
	authority, key := s.config.RestoreKey()
	name := fmt.Sprintf("%s%.8x", restoreKeyDir(authority), sha256.Sum256(key))
	if stored := s.restoreKey.Load(); key == nil || stored != nil && *stored == name {
		return nil
	}
	if _, err := put(ctx, s.store, name, &archivepb.RestoreKey{Origin: s.config.Program.origin(), Pem: key}); err != nil {
		return err
	}
	s.restoreKey.Store(&name)
	return nil
}
