package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// sealedArchive is a directory in which tests act as the leaders of the cluster c.
type sealedArchive struct {
	*testing.T
	raw Store
}

func newSealedArchive(t *testing.T) sealedArchive { return sealedArchive{t, Directory(t.TempDir())} }

func (a sealedArchive) with(keys ...string) Store { return Encrypted(a.raw, keysOf(a, keys...)) }

// lead claims the archive if it has no owner, and stores an object of the log whose content is its name.
func (a sealedArchive) lead(store Store, name string) error {
	owner, err := readOwner(a.Context(), store)
	if errors.Is(err, fs.ErrNotExist) {
		owner, err = []byte("c"), store.Put(a.Context(), ownerName, []byte("c"))
	}
	if err != nil || string(owner) != "c" {
		return fmt.Errorf("the owner is %q: %w", owner, err)
	}
	return store.Put(a.Context(), "c/0/log/"+name, []byte(name))
}

func (a sealedArchive) must(err error) {
	a.Helper()
	if err != nil {
		a.Fatal(err)
	}
}

func (a sealedArchive) objects() []Object {
	objects, err := a.raw.List(a.Context(), "")
	a.must(err)
	return objects
}

// refuses checks that an error is about a key, and not one after which the leader or an operator would remove the object.
func (a sealedArchive) refuses(err error, says string) {
	a.Helper()
	if !errors.Is(err, ErrKey) || errors.Is(err, ErrDamaged) || errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), says) {
		a.Errorf("the error is %v, want one about the key with %q", err, says)
	}
}

// locksOut checks that a store with keys can neither lead, write, delete nor read.
func (a sealedArchive) locksOut(store Store, existing, says string) {
	a.Helper()
	before := a.objects()
	a.refuses(a.lead(store, "new"), says)
	a.refuses(store.Put(a.Context(), "c/0/log/new", nil), says)
	a.refuses(store.Put(a.Context(), "c/0/verified/new", nil), says)
	a.refuses(store.Delete(a.Context(), existing), says)
	_, err := store.Get(a.Context(), existing)
	a.refuses(err, says)
	if after := a.objects(); !slices.Equal(before, after) {
		a.Errorf("the objects %v have become %v", before, after)
	}
}

// TestEncryptedStore proves that the encryption is invisible to the user of the Store.
func TestEncryptedStore(t *testing.T) {
	a, ctx := newSealedArchive(t), t.Context()
	store := a.with(newKey(t))
	a.must(errors.Join(a.lead(store, "one"), a.lead(store, "three"), a.lead(store, "two"), store.Put(ctx, "c/0/log/one", []byte("other"))))
	a.must(store.Delete(ctx, "c/0/log/three"))
	if content, err := store.Get(ctx, "c/0/log/one"); string(content) != "one" || err != nil {
		t.Errorf("the content is %q, %v", content, err)
	}
	if _, err := store.Get(ctx, "c/0/log/three"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing object: %v", err)
	}
	if found, err := store.List(ctx, ""); fmt.Sprint(found) != "[{c/0/log/one 3} {c/0/log/two 3} {cluster 1}]" || err != nil {
		t.Errorf("the objects are %v, %v", found, err)
	}
	if found, err := listAfter(ctx, store, "c/", "c/0/log/one"); fmt.Sprint(found) != "[{c/0/log/two 3}]" || err != nil {
		t.Errorf("the later objects are %v, %v", found, err)
	}
	one, err := a.raw.Get(ctx, "c/0/log/one")
	a.must(errors.Join(err, a.raw.Put(ctx, "c/0/log/renamed", one), a.raw.Put(ctx, "c/0/log/plain", []byte("text"))))
	for _, name := range []string{"renamed", "plain"} {
		if _, err := store.Get(ctx, "c/0/log/"+name); !errors.Is(err, ErrDamaged) {
			t.Errorf("the %s object: %v", name, err)
		}
	}
	a.locksOut(Encrypted(a.raw, Keys{}), "c/0/log/one", "key")
}

// TestOtherKey proves that a leader with another key or none changes nothing, also if the small objects of the archive are lost.
func TestOtherKey(t *testing.T) {
	for _, lost := range [][]string{nil, {ownerName}, {keyDir}, {ownerName, keyDir}} {
		a, key := newSealedArchive(t), newKey(t)
		a.must(a.lead(a.with(key), "1"))
		// Releases without encryption write only if this object is the id of their cluster.
		if owner, err := a.raw.Get(t.Context(), ownerName); string(owner) != "encrypted:c" || err != nil {
			t.Errorf("the owner is %q, %v", owner, err)
		}
		for _, o := range a.objects() {
			if slices.ContainsFunc(lost, func(prefix string) bool { return strings.HasPrefix(o.Name, prefix) }) {
				a.must(a.raw.Delete(t.Context(), o.Name))
			}
		}
		a.locksOut(a.with(newKey(t)), "c/0/log/1", idOf(key))
		a.refuses(a.lead(a.raw, "2"), idOf(key))
		a.must(a.lead(a.with(key), "2"))
	}
}

// TestKeyForPlainArchive proves that a node with a key does not touch an archive without encryption.
func TestKeyForPlainArchive(t *testing.T) {
	a := newSealedArchive(t)
	a.must(a.raw.Put(t.Context(), ownerName, []byte("c")))
	_, err := put(t.Context(), a.raw, "c/0/log/1", new(Program).origin())
	a.must(err)
	a.locksOut(a.with(newKey(t)), "c/0/log/1", "not encrypted")
	a.must(a.raw.Delete(t.Context(), ownerName))
	a.locksOut(a.with(newKey(t)), "c/0/log/1", "not encrypted")
	a.must(a.lead(a.raw, "2"))
}

// TestRotation changes the key as the manual describes it, with changing leaders.
func TestRotation(t *testing.T) {
	a, ctx, old, next := newSealedArchive(t), t.Context(), newKey(t), newKey(t)
	a.must(a.lead(a.with(old), "1"))
	a.must(a.with(next, old).Put(ctx, "c/0/verified/1", nil)) // a command does not change the key
	a.locksOut(a.with(next), "c/0/log/1", idOf(old))
	for i, keys := range [][]string{{old}, {old, next}, {next, old}, {old, next}, {next, old}, {next}} {
		a.must(a.lead(a.with(keys...), fmt.Sprint(i+2)))
	}
	a.locksOut(a.with(old), "c/0/log/7", idOf(next))
	_, err := a.with(next).Get(ctx, "c/0/log/1")
	a.refuses(err, idOf(old))
	use := &KeyUse{Store: a.raw}
	for _, name := range []string{"1", "4"} {
		if content, err := Encrypted(use, keysOf(t, next, old)).Get(ctx, "c/0/log/"+name); string(content) != name || err != nil {
			t.Errorf("the content of %s is %q, %v", name, content, err)
		}
	}
	if counts, err := use.Count(ctx); len(counts) != 2 || counts[keysOf(t, old).first] != 4 || counts[keysOf(t, next).first] != 3 || err != nil {
		t.Errorf("the keys in use are %v, %v", counts, err)
	}
}

// countedLists counts the calls of List.
type countedLists struct {
	Store
	lists int
}

func (c *countedLists) List(ctx context.Context, prefix string) ([]Object, error) {
	c.lists++
	return c.Store.List(ctx, prefix)
}

// TestRecheck proves that uploads cost no listing, and that a running node notices a key which it lacks.
func TestRecheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, old, next := newSealedArchive(t), newKey(t), newKey(t)
		counted := &countedLists{Store: a.raw}
		idle, listing := Encrypted(counted, keysOf(t, old)), a.with(old)
		a.must(errors.Join(a.lead(idle, "1"), a.lead(listing, "2")))
		counted.lists = 0
		if a.must(a.lead(idle, "3")); counted.lists > 0 {
			t.Errorf("an upload needs %d listings", counted.lists)
		}
		a.must(a.lead(a.with(next, old), "4"))
		_, err := listing.List(t.Context(), "c/")
		a.must(err)
		a.locksOut(listing, "c/0/log/4", idOf(next))
		time.Sleep(recheck)
		a.locksOut(idle, "c/0/log/4", idOf(next))
	})
}
