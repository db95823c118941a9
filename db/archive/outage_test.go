package archive

import (
	"context"
	"errors"
	"io/fs"
	"sync/atomic"
	"testing"
)

var errOutage = errors.New("the store does not answer")

// outage is a Store in which one read fails.
type outage struct {
	Store
	// left counts down to the read that fails.
	left atomic.Int64
}

func (o *outage) Get(ctx context.Context, name string) ([]byte, error) {
	if o.left.Add(-1) == 0 {
		return nil, errOutage
	}
	return o.Store.Get(ctx, name)
}

func (o *outage) List(ctx context.Context, prefix string) ([]Object, error) {
	if o.left.Add(-1) == 0 {
		return nil, errOutage
	}
	return o.Store.List(ctx, prefix)
}

// Whichever read fails, the caller gets that error. It is not taken for a damaged or missing object, which an
// operator would delete or give up, nor for a wrong key.
func TestEachReadFails(t *testing.T) {
	t.Parallel()
	n, raw, keys, authority := newNode(t), memory{}, keysOf(t, newKey(t)), []byte("first")
	u := NewUploader(Config{Store: Encrypted(raw, keys), Source: n, Cluster: "c", Epoch: "0", Databases: n.Databases,
		RestoreKey: func() ([]byte, []byte) { return authority, []byte("key") }})
	n.archive(u)
	n.apply(creation("shop"))
	n.do(u.shipper.step)
	h := historyOf(t, u)
	for name, read := range map[string]func(*Restorer) error{
		"check": func(r *Restorer) error { return r.Check(t.Context()) },
		"events": func(r *Restorer) error {
			_, err := h.Events(t.Context(), r.Store)
			return err
		},
		"restore key": func(r *Restorer) error {
			_, err := ReadRestoreKey(t.Context(), r.Store, authority)
			return err
		},
		"restore": func(r *Restorer) error {
			set, err := r.RestoreSet(t.Context(), h, Target{})
			if err != nil {
				return err
			}
			return set.Close()
		},
	} {
		for number := int64(1); ; number++ {
			store, r := &outage{Store: raw}, restorerIn(u, t.TempDir())
			store.left.Store(number)
			r.Store = Encrypted(store, keys)
			err := read(r)
			if store.left.Load() > 0 {
				if err != nil || number == 1 {
					t.Errorf("%s with %d successful reads: %v", name, number-1, err)
				}
				break
			}
			if !errors.Is(err, errOutage) || errors.Is(err, ErrDamaged) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrKey) {
				t.Errorf("%s, read %d: %v", name, number, err)
			}
		}
	}
}
