package archive

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// weather is how a simulated store answers.
type weather int

const (
	fair     weather = iota
	refusing         // all calls fail
	flaky            // a fifth of the calls fail, half of them after their effect
	stalling         // a fifth of the calls fail after hours
	appendOnly
	corrupting // a fifth of the objects are damaged on their way to the store
	weathers
)

var errStore = errors.New("the simulated store fails")

// bucket is the content of a simulated store. As a Store, it never fails and takes no time.
type bucket struct {
	mu      sync.Mutex
	objects memory
	weather weather
	// flipped contains the names of the objects that were damaged.
	flipped map[string]bool
}

func (b *bucket) locked(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

func (b *bucket) Put(ctx context.Context, name string, content []byte) (err error) {
	b.locked(func() { err = b.objects.Put(ctx, name, content) })
	return err
}

func (b *bucket) Get(ctx context.Context, name string) (content []byte, err error) {
	b.locked(func() { content, err = b.objects.Get(ctx, name) })
	return content, err
}

func (b *bucket) List(ctx context.Context, prefix string) (found []Object, err error) {
	b.locked(func() { found, err = b.objects.List(ctx, prefix) })
	return found, err
}

func (b *bucket) Delete(ctx context.Context, name string) (err error) {
	b.locked(func() {
		delete(b.flipped, name)
		err = b.objects.Delete(ctx, name)
	})
	return err
}

// names returns the names that contain a text.
func (b *bucket) names(text string) (names []string) {
	b.locked(func() { names = slices.Sorted(maps.Keys(b.objects)) })
	return slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(name, text) })
}

// flip damages an object.
func (b *bucket) flip(name string) {
	b.locked(func() {
		if content := b.objects[name]; content != nil && !b.flipped[name] {
			b.objects[name], b.flipped[name] = slices.Concat(content[:len(content)/2], []byte{0}, content[len(content)/2:]), true
		}
	})
}

// remote is a bucket behind a network. Its decisions depend on the call and its time, and not on the order of goroutines.
type remote struct {
	*bucket
	latency time.Duration // at most
}

// call executes the effect of a call, or fails. unlucky is true for a fifth of the calls.
func (r remote) call(ctx context.Context, method, name string, effect func(w weather, unlucky bool) error) error {
	hash := fnv.New64a()
	fmt.Fprint(hash, method, name, time.Now().UnixNano())
	dice := hash.Sum64() >> 8
	var w weather
	r.locked(func() { w = r.weather })
	wait, unlucky := time.Duration(dice%uint64(r.latency)), dice%5 == 0
	if w == stalling && unlucky {
		wait += 3 * time.Hour
	}
	select {
	case <-time.After(wait):
	case <-ctx.Done():
		return ctx.Err()
	}
	switch {
	case w == flaky && dice%10 == 0:
		return errors.Join(effect(w, false), errStore)
	case w == refusing, (w == flaky || w == stalling) && unlucky, w == appendOnly && method == "delete":
		return errStore
	}
	return effect(w, unlucky)
}

func (r remote) Put(ctx context.Context, name string, content []byte) error {
	return r.call(ctx, "put", name, func(w weather, unlucky bool) error {
		_, missing := r.bucket.Get(ctx, name)
		err := r.bucket.Put(ctx, name, content)
		if w == corrupting && unlucky && missing != nil && (kindOf(name) == "log" || kindOf(name) == "snapshot") {
			r.flip(name)
		}
		return err
	})
}

func (r remote) Get(ctx context.Context, name string) (content []byte, err error) {
	err = r.call(ctx, "get", name, func(weather, bool) (err error) {
		content, err = r.bucket.Get(ctx, name)
		return err
	})
	if err != nil {
		return nil, err
	}
	return content, nil
}

// List returns two pages, between which the objects can change.
func (r remote) List(ctx context.Context, prefix string) (found []Object, err error) {
	err = r.call(ctx, "list", prefix, func(weather, bool) (err error) {
		found, err = r.bucket.List(ctx, prefix)
		return err
	})
	if err != nil || len(found) < 2 {
		return found, err
	}
	found = found[:len(found)/2]
	err = r.call(ctx, "next page", prefix, func(weather, bool) error {
		rest, err := listAfter(ctx, r.bucket, prefix, found[len(found)-1].Name)
		found = append(found, rest...)
		return err
	})
	return found, err
}

func (r remote) Delete(ctx context.Context, name string) error {
	return r.call(ctx, "delete", name, func(weather, bool) error { return r.bucket.Delete(ctx, name) })
}
