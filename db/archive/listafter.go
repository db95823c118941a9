package archive

import (
	"context"
	"slices"
)

// listAfter is Store.List for the names that sort after a name. A store that pays for each listed object has a method for it.
func listAfter(ctx context.Context, store Store, prefix, after string) ([]Object, error) {
	if s, can := store.(interface {
		ListAfter(ctx context.Context, prefix, after string) ([]Object, error)
	}); can {
		return s.ListAfter(ctx, prefix, after)
	}
	objects, err := store.List(ctx, prefix)
	return slices.DeleteFunc(objects, func(o Object) bool { return o.Name <= after }), err
}
