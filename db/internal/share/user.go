package share

import (
	"context"
	"unique"
)

// User holds parts of pools. The zero User is the node itself.
type User struct{ id unique.Handle[identity] }

type identity struct{ name, database string }

// NewUser returns the user with a name. database is the one to which it is bound, or empty.
func NewUser(name, database string) User { return User{unique.Make(identity{name, database})} }

func (u User) identity() identity {
	if u == (User{}) {
		return identity{name: "the node"}
	}
	return u.id.Value()
}

// Name returns the name of the user.
func (u User) Name() string { return u.identity().name }

// IsBound reports whether the user is bound to a database.
func (u User) IsBound() bool { return u.identity().database != "" }

// knows reports whether u may learn the name of another user. A bound user knows only those of its database.
func (u User) knows(other User) bool {
	database := u.identity().database
	return database == "" || database == other.identity().database
}

type userKey struct{}

// WithUser returns a context whose work is that of a user.
func WithUser(ctx context.Context, u User) context.Context {
	return context.WithValue(ctx, userKey{}, u)
}

// UserOf returns the user of WithUser, or the node.
func UserOf(ctx context.Context) User {
	u, _ := ctx.Value(userKey{}).(User)
	return u
}
