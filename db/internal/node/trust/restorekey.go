package trust

import (
	"bytes"
	"errors"
)

// restoreKey is a key of identity.Authority.NewRestoreKey, and the certificate of its authority.
type restoreKey struct{ authority, key []byte }

// ErrNoRestoreKey reports that the operator wants no restore keys.
var ErrNoRestoreKey = errors.New("the setting cluster.restore_key is off")

// RestoreKey returns the certificate of the newest authority, and a key with which a restored cluster keeps its tokens
// valid.
func (kp *Keeper) RestoreKey() (authority, key []byte, _ error) {
	s := kp.engine.State()
	if !s.Limits.RestoreKey {
		return nil, nil, ErrNoRestoreKey
	}
	known := kp.restoreKey.Load()
	if known != nil && len(s.Authorities) > 0 && bytes.Equal(known.authority, s.Authorities[0].Certificate) {
		return known.authority, known.key, nil
	}
	signer, err := kp.NewestSigner()
	if err != nil {
		return nil, nil, err
	}
	if key, err = signer.NewRestoreKey(); err != nil {
		return nil, nil, err
	}
	kp.restoreKey.Store(&restoreKey{signer.Certificate.Raw, key})
	return signer.Certificate.Raw, key, nil
}
