package archive

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
)

// keyDir contains an object key/NUMBER-ID for each change of the key that encrypts. The object ownerName cannot name the key,
// because it never changes.
const keyDir = "key/"

// keyRecord is an object in keyDir. The numbers begin with 1.
type keyRecord struct {
	number uint64
	id     KeyID
}

func (r keyRecord) put(ctx context.Context, store Store) error {
	if err := store.Put(ctx, fmt.Sprintf("%s%016x-%s", keyDir, r.number, r.id), []byte(r.id.String()+"\n")); err != nil {
		return fmt.Errorf("recording the id of the key: %w", err)
	}
	return nil
}

// currentKey returns the newest record, or zero.
func currentKey(ctx context.Context, store Store) (keyRecord, error) {
	objects, err := store.List(ctx, keyDir)
	if err != nil {
		return keyRecord{}, fmt.Errorf("listing the keys of the archive: %w", err)
	}
	for _, o := range slices.Backward(objects) {
		var number uint64
		var digits string
		if _, err := fmt.Sscanf(o.Name, keyDir+"%016x-%s", &number, &digits); err != nil {
			continue // another file
		}
		if id, err := hex.DecodeString(digits); err == nil && len(id) == keyIDSize {
			return keyRecord{number, KeyID(id)}, nil
		}
	}
	return keyRecord{}, nil
}

// hasData reports whether an object belongs to the log, to an excerpt of it, to a snapshot or to a healing.
func hasData(name string) bool {
	return slices.Contains([]string{"log", "catalog", "snapshot", "healed"}, kindOf(name))
}

// keyOfObjects returns the key of the newest intact object, or initial for a new archive. It replaces records that are lost, for
// example by a rule of the bucket that deletes old objects.
func keyOfObjects(ctx context.Context, store Store, initial KeyID) (KeyID, error) {
	objects, err := store.List(ctx, "")
	if err != nil {
		return KeyID{}, fmt.Errorf("listing the archive: %w", err)
	}
	for _, kind := range []string{"log", "snapshot"} {
		for _, o := range slices.Backward(objects) {
			if kindOf(o.Name) != kind {
				continue
			}
			object, err := store.Get(ctx, o.Name)
			if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, ErrDamaged) { // else an older one decides
				return KeyID{}, fmt.Errorf("reading %s from the archive: %w", o.Name, err)
			}
			if _, id, sealed := parseHeader(object); sealed {
				return id, nil
			}
			if _, err := checkHash(object); err == nil {
				return KeyID{}, errNotEncrypted
			}
		}
	}
	return initial, nil
}

// KeyUse is a Store that finds out which keys an archive needs. It needs no key itself. It remembers the objects that are read
// through it, so it belongs between a store and [Encrypted] in a program that reads them anyway.
type KeyUse struct {
	Store
	seen sync.Map // KeyID by name; zero for an object without a header
}

// Get implements Store.
func (u *KeyUse) Get(ctx context.Context, name string) ([]byte, error) {
	object, err := u.Store.Get(ctx, name)
	if _, id, sealed := parseHeader(object); sealed {
		u.seen.Store(name, id)
	} else if err == nil {
		u.seen.Store(name, KeyID{})
	}
	return object, err
}

// Count returns the number of objects of the log and of snapshots for each key. It reads those that were not read before.
func (u *KeyUse) Count(ctx context.Context) (map[KeyID]int, error) {
	objects, err := u.List(ctx, "")
	if err != nil {
		return nil, fmt.Errorf("listing the archive: %w", err)
	}
	counts := make(map[KeyID]int)
	for _, o := range objects {
		if !hasData(o.Name) {
			continue
		}
		if _, known := u.seen.Load(o.Name); !known {
			if _, err := u.Get(ctx, o.Name); err != nil && !errors.Is(err, fs.ErrNotExist) { // the leader may have merged it
				return nil, fmt.Errorf("reading %s from the archive: %w", o.Name, err)
			}
		}
		if id, known := u.seen.Load(o.Name); known && id != (KeyID{}) {
			counts[id.(KeyID)]++
		}
	}
	return counts, nil
}
