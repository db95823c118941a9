package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// encryptedMark begins the object ownerName of an encrypted archive. A node without a key, also one of a release without
	// encryption, finds another owner than its cluster and writes nothing.
	encryptedMark = "encrypted:"
	// recheck is how long a node relies on the current key that it has read. Reading it for each upload would double the costs.
	recheck = time.Minute
)

var errNotEncrypted = fmt.Errorf("%w: the archive is not encrypted; omit --archive-key, or use a new address for an encrypted archive", ErrKey)

// Encrypted returns a Store that encrypts the content of the objects in store. Names, sizes and times remain visible.
//
// It stores and deletes nothing in an archive that is not encrypted, or whose current key is not among keys. The current key is
// the one with which the archive was last written. These errors, and those about an object with an unknown key, wrap [ErrKey].
func Encrypted(store Store, keys Keys) Store { return &encrypted{store: store, keys: keys} }

type encrypted struct {
	store Store
	keys  Keys
	known atomic.Pointer[knownKey] // or nil
}

// knownKey is the current key of an archive at a time. It is one of the node's keys.
type knownKey struct {
	keyRecord
	at time.Time
}

func (e *encrypted) Put(ctx context.Context, name string, content []byte) error {
	if kindOf(name) == "verified" { // the keys of a command must not replace those of the cluster
		current, err := e.check(ctx)
		if err != nil {
			return err
		}
		return e.store.Put(ctx, name, e.keys.seal(current.id, name, content))
	}
	if err := e.admit(ctx); err != nil {
		return err
	}
	if name == ownerName {
		return e.store.Put(ctx, name, append([]byte(encryptedMark), content...))
	}
	return e.store.Put(ctx, name, e.keys.seal(e.keys.first, name, content))
}

func (e *encrypted) Get(ctx context.Context, name string) ([]byte, error) {
	object, err := e.store.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	if name == ownerName { // followers read it too, and so report a wrong key before they lead
		if _, err := e.checkKey(ctx, object); err != nil {
			return nil, err
		}
		return object[len(encryptedMark):], nil
	}
	content, err := e.keys.unseal(name, object)
	if _, _, sealed := parseHeader(object); !sealed {
		if _, err := e.check(ctx); err != nil { // nothing is damaged if the whole archive is not encrypted
			return nil, err
		}
	}
	return content, err
}

func (e *encrypted) List(ctx context.Context, prefix string) ([]Object, error) {
	return e.ListAfter(ctx, prefix, "")
}

// ListAfter implements the method for listAfter. The sizes are those of the contents.
func (e *encrypted) ListAfter(ctx context.Context, prefix, after string) ([]Object, error) {
	e.known.Store(nil) // a node lists to learn what other leaders have written, maybe with another key
	objects, err := listAfter(ctx, e.store, prefix, after)
	objects = slices.DeleteFunc(objects, func(o Object) bool { return strings.HasPrefix(o.Name, keyDir) })
	for i, o := range objects {
		added := sealOverhead
		if o.Name == ownerName {
			added = len(encryptedMark)
		}
		objects[i].Size = max(o.Size-int64(added), 0)
	}
	return objects, err
}

func (e *encrypted) Delete(ctx context.Context, name string) error {
	if err := e.admit(ctx); err != nil {
		return err
	}
	return e.store.Delete(ctx, name)
}

// admit returns an error unless the keys may change the archive. It makes the first key the current one.
func (e *encrypted) admit(ctx context.Context) error {
	current, err := e.check(ctx)
	if err != nil || current.number > 0 && current.id == e.keys.first {
		return err
	}
	defer e.known.Store(nil)
	return keyRecord{current.number + 1, e.keys.first}.put(ctx, e.store)
}

// recent returns the current key if it was read a short time ago.
func (e *encrypted) recent() (keyRecord, bool) {
	if k := e.known.Load(); k != nil && time.Since(k.at) < recheck {
		return k.keyRecord, true
	}
	return keyRecord{}, false
}

// check returns the current key of the archive. It returns an error unless that is one of the keys.
func (e *encrypted) check(ctx context.Context) (keyRecord, error) {
	if current, ok := e.recent(); ok {
		return current, nil
	}
	owner, err := e.store.Get(ctx, ownerName)
	if errors.Is(err, fs.ErrNotExist) {
		owner, err = []byte(encryptedMark), nil // the other objects decide
	}
	if err != nil {
		return keyRecord{}, err
	}
	return e.checkKey(ctx, owner)
}

// checkKey is check for a known content of the object ownerName.
func (e *encrypted) checkKey(ctx context.Context, owner []byte) (keyRecord, error) {
	if len(e.keys.ciphers) == 0 {
		return keyRecord{}, fmt.Errorf("%w: the Keys are empty; use the result of ParseKeys", ErrKey)
	}
	if !bytes.HasPrefix(owner, []byte(encryptedMark)) {
		return keyRecord{}, errNotEncrypted
	}
	if current, ok := e.recent(); ok {
		return current, nil
	}
	current, err := currentKey(ctx, e.store)
	if err == nil && current.number == 0 {
		current.id, err = keyOfObjects(ctx, e.store, e.keys.first)
	}
	if err == nil && e.keys.ciphers[current.id] == nil {
		err = unknownKey(current.id)
	}
	if err == nil && current.number > 0 {
		e.known.Store(&knownKey{current, time.Now()})
	}
	return current, err
}

// readOwner returns the content of the object ownerName. It returns an error if the archive is encrypted and store does not
// decrypt it, also if that object is lost.
func readOwner(ctx context.Context, store Store) ([]byte, error) {
	owner, err := store.Get(ctx, ownerName)
	marked := bytes.HasPrefix(owner, []byte(encryptedMark))
	if !marked && !errors.Is(err, fs.ErrNotExist) {
		return owner, err
	}
	current, failed := currentKey(ctx, store)
	if failed == nil && current.number == 0 {
		current.id, failed = keyOfObjects(ctx, store, KeyID{})
	}
	switch {
	case failed != nil && !errors.Is(failed, errNotEncrypted):
		return nil, failed
	case current.id != KeyID{}:
		return nil, unknownKey(current.id)
	case marked:
		return nil, fmt.Errorf("%w: the archive is encrypted; start the node with --archive-key", ErrKey)
	}
	return nil, err
}

// String returns how a command names the store, or "" if that does not tell its address.
func (e *encrypted) String() string {
	if named, is := e.store.(fmt.Stringer); is {
		return named.String() + " --archive-key @FILE"
	}
	return ""
}
