package archive

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/proto"
)

// A restore keeps each object in a file until its content is stored in another form, so that a restore which continues
// does not transfer it again. Then the file becomes empty, and only tells Check that the object was read.

func (r *Restorer) objects() string { return filepath.Join(r.Dir, "objects") }

// fetch returns the content of an object, and keeps it in a file.
func (r *Restorer) fetch(ctx context.Context, name, path string) ([]byte, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	content, err := os.ReadFile(path)
	if len(content) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return content, err
	}
	if content, err = r.Store.Get(ctx, name); err != nil {
		return nil, readError(name, err)
	}
	if err := os.WriteFile(path+partial, content, 0o600); err != nil {
		return nil, err
	}
	return content, os.Rename(path+partial, path)
}

// path returns the file in which the content of an object is kept.
func (r *Restorer) path(name string) string {
	sum := sha256.Sum256([]byte(name))
	return filepath.Join(r.objects(), hex.EncodeToString(sum[:16]))
}

// use calls f with the content of an object. If it is damaged, the next restore transfers it again.
func (r *Restorer) use(ctx context.Context, name string, f func(content []byte) error) error {
	path := r.path(name)
	content, err := r.fetch(ctx, name, path)
	if err != nil {
		return err
	}
	if err = f(content); errors.Is(err, ErrDamaged) {
		return errors.Join(readError(name, err), os.Remove(path))
	}
	return err
}

func (r *Restorer) get(ctx context.Context, name string, m proto.Message) error {
	return r.use(ctx, name, func(content []byte) error { return decode(content, m) })
}

// release frees the space of an object, if it is kept.
func (r *Restorer) release(name string) error {
	if err := os.Truncate(r.path(name), 0); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
