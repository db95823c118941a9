package system

import (
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// FirstAdmin is the name of the user that is created with the cluster.
const FirstAdmin = "admin"

// User is a user who may open sessions.
type User struct {
	Name     string
	Role     uint8
	Disabled bool
	// Expires is the expiration time in Unix nanoseconds, or 0 for none.
	Expires int64
	// Since is the index of an entry. Certificates that were issued before it are invalid.
	Since raft.Index
	// Tokens is the number of the user's tokens.
	Tokens int
	// Certified is the index of the newest entry that issued a certificate for the user, or 0 if there is none.
	Certified raft.Index
	// Database is the name of the only database that the user may use, or empty.
	Database string
}

// UserToken is the stored part of a user's token. It is sufficient to recognize the token, but not to create it.
type UserToken struct {
	User, Label string
	// Role is the maximum role of the token, or 0 if only the user's role limits it.
	Role uint8
	// Expires is as in User.
	Expires int64
	// Entry is the index of the entry that created the token.
	Entry raft.Index
}

// Revocation returns the change that revokes one token. It replaces the token by one that has expired before 1970. All
// releases obey that, and the remaining hash keeps a restore of users from bringing the token back. The label changes,
// so that IssuedBefore does not take the token for the successor of another one.
func Revocation(user string, hash [32]byte) *commandpb.SetUser {
	return &commandpb.SetUser{
		Action: commandpb.SetUser_ACTION_TOKEN, User: &commandpb.User{Name: user},
		Token: &commandpb.UserToken{Hash: hash[:], Label: "(revoked)", Expires: RevokedExpiry},
	}
}

// RevokedExpiry is the expiration time that a Revocation stores.
const RevokedExpiry = -1

// IsRevoked reports whether the expiration time of a token is that of a Revocation.
func IsRevoked(expires int64) bool { return expires < 0 }

// Users contains all users and their tokens. It is immutable: a change creates a new Users.
type Users struct {
	byName map[string]User
	tokens map[[32]byte]UserToken // the key is the SHA-256 of the secret
}

// Get returns a user by name.
func (u *Users) Get(name string) (User, bool) {
	user, known := u.byName[name]
	return user, known
}

// Token returns the token whose secret has the given SHA-256, if it exists.
func (u *Users) Token(hash [32]byte) (UserToken, bool) {
	token, known := u.tokens[hash]
	return token, known
}

// Tokens yields all tokens with the SHA-256 of their secrets, in no order.
func (u *Users) Tokens() iter.Seq2[[32]byte, UserToken] { return maps.All(u.tokens) }

// All returns the users sorted by name.
func (u *Users) All() []User {
	return slices.SortedFunc(maps.Values(u.byName), func(a, b User) int { return strings.Compare(a.Name, b.Name) })
}

// NextExpiry returns the first time after now at which a user or a token expires, in Unix nanoseconds, or math.MaxInt64
// if there is none.
func (u *Users) NextExpiry(now int64) int64 {
	next := int64(math.MaxInt64)
	for _, user := range u.byName {
		if user.Expires > now {
			next = min(next, user.Expires)
		}
	}
	for _, token := range u.tokens {
		if token.Expires > now {
			next = min(next, token.Expires)
		}
	}
	return next
}

func (s *State) loadUsers(conn *sqlite.Conn) error {
	users := &Users{byName: make(map[string]User), tokens: make(map[[32]byte]UserToken)}
	s.Users = users
	all := "SELECT name, role, disabled, expires, since, certified, " + s.bindingColumn() + " FROM _rsqld_users"
	err := model.Query(conn, all, func(stmt *sqlite.Stmt) error {
		u := User{
			Name: stmt.ColumnText(0), Role: uint8(stmt.ColumnInt64(1)), Disabled: stmt.ColumnInt64(2) != 0,
			Expires: stmt.ColumnInt64(3), Since: raft.Index(stmt.ColumnInt64(4)),
			Certified: raft.Index(stmt.ColumnInt64(5)), Database: stmt.ColumnText(6),
		}
		users.byName[u.Name] = u
		return nil
	})
	if err != nil {
		return err
	}
	const sql = "SELECT hash, user, label, role, expires, entry FROM _rsqld_user_tokens"
	return model.Query(conn, sql, func(stmt *sqlite.Stmt) error {
		t := UserToken{
			User: stmt.ColumnText(1), Label: stmt.ColumnText(2), Role: uint8(stmt.ColumnInt64(3)),
			Expires: stmt.ColumnInt64(4), Entry: raft.Index(stmt.ColumnInt64(5)),
		}
		users.tokens[[32]byte(stmt.ColumnRaw(0))] = t
		if u, known := users.byName[t.User]; known && !IsRevoked(t.Expires) {
			u.Tokens++
			users.byName[t.User] = u
		}
		return nil
	})
}

// setUser creates, changes or removes a user.
func (t *Tables) setUser(index raft.Index, s *commandpb.SetUser) error {
	if t.State.Cluster == [16]byte{} {
		return model.ErrNotBootstrapped
	}
	name := s.User.Name
	exists, err := t.userExists(name)
	switch {
	case err != nil:
		return err
	case s.Action == commandpb.SetUser_ACTION_CREATE && exists:
		return fmt.Errorf("user %q: %w", name, model.ErrUserExists)
	case s.Action != commandpb.SetUser_ACTION_CREATE && !exists:
		return fmt.Errorf("user %q: %w", name, model.ErrUserUnknown)
	}
	switch s.Action {
	case commandpb.SetUser_ACTION_CREATE:
		err = t.insertUser(index, s.User)
		if err == nil && s.User.Database != "" {
			err = t.bindUser(s.User)
		}
	case commandpb.SetUser_ACTION_CHANGE:
		err = model.Exec(t.Conn, `UPDATE _rsqld_users SET role = ?, disabled = ?, expires = ?3,
				made = CASE expires WHEN ?3 THEN made ELSE ? END WHERE name = ?`,
			int64(s.User.Role), s.User.Disabled, s.User.Expires, t.State.Clock, name)
	case commandpb.SetUser_ACTION_REVOKE:
		err = model.Exec(t.Conn, "UPDATE _rsqld_users SET since = ?, certified = 0 WHERE name = ?", int64(index), name)
	case commandpb.SetUser_ACTION_REMOVE:
		err = model.Exec(t.Conn, "DELETE FROM _rsqld_users WHERE name = ?", name)
	}
	if err == nil && (s.Action == commandpb.SetUser_ACTION_REVOKE || s.Action == commandpb.SetUser_ACTION_REMOVE) {
		err = model.Exec(t.Conn, "DELETE FROM _rsqld_user_tokens WHERE user = ?", name)
	}
	if err == nil && s.Certificate {
		err = t.setCertified(index, name)
	}
	if err != nil || s.Token == nil {
		return err
	}
	return model.Exec(t.Conn, "INSERT OR REPLACE INTO _rsqld_user_tokens VALUES (?, ?, ?, ?, ?, ?, ?)",
		s.Token.Hash, name, s.Token.Label, int64(s.Token.Role), s.Token.Expires, t.State.Clock, int64(index))
}

// setCertified records that an entry issues a certificate for a user.
func (t *Tables) setCertified(index raft.Index, name string) error {
	return model.Exec(t.Conn, "UPDATE _rsqld_users SET certified = ? WHERE name = ?", int64(index), name)
}

func (t *Tables) insertUser(index raft.Index, u *commandpb.User) error {
	const sql = "INSERT INTO _rsqld_users (name, role, disabled, expires, since, made) VALUES (?, ?, ?, ?, ?, ?)"
	return model.Exec(t.Conn, sql, u.Name, int64(u.Role), u.Disabled, u.Expires, int64(index), t.State.Clock)
}

func (t *Tables) userExists(name string) (exists bool, err error) {
	err = model.Query(t.Conn, "SELECT 1 FROM _rsqld_users WHERE name = ?", func(*sqlite.Stmt) error {
		exists = true
		return nil
	}, name)
	return exists, err
}
