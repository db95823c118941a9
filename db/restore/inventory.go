package restore

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/transport/identity"
)

// Inventory is what a cluster has besides its rows and members. Backups store its JSON, so the names never change.
type Inventory struct {
	Cluster string `json:"cluster"`
	// Settings contains those of the cluster whose values are not the defaults.
	Settings  map[string]string `json:"settings"`
	Databases []Database        `json:"databases"`
	Users     []User            `json:"users"`
	// Authorities contains the certificates of the trusted authorities, the newest first, and then their bridge.
	// Predecessors contains those of former clusters. All are DER.
	Authorities  [][]byte `json:"authorities"`
	Predecessors [][]byte `json:"predecessors,omitempty"`
}

// WithoutRetired returns the inventory without the settings that a cluster with an execution version no longer has; 0
// means the newest. Its warnings name those whose loss changes the results of statements.
func (in Inventory) WithoutRetired(execution uint32) (_ Inventory, warnings []string) {
	if execution != 0 && !model.UniformLike.In(execution) {
		return in, nil
	}
	without := func(settings map[string]string) map[string]string {
		settings = maps.Clone(settings)
		for _, name := range slices.Sorted(maps.Keys(settings)) {
			if model.SkipsBlobs(name, settings[name]) {
				warnings = append(warnings, fmt.Sprintf("the setting %s=off is not restored: %s", name, model.LikeBlobsAdvice))
			}
			if model.IsLikeBlobs(name) {
				delete(settings, name)
			}
		}
		return settings
	}
	in.Settings, in.Databases = without(in.Settings), slices.Clone(in.Databases)
	for i, d := range in.Databases {
		in.Databases[i].Settings = without(d.Settings)
	}
	return in, warnings
}

// DatabaseID identifies a database within one cluster. No later database of the same name has it.
type DatabaseID = model.DatabaseID

// DefaultID is the id of the database default.
const DefaultID = model.DefaultID

// Database is a database without its content.
type Database struct {
	Name     string     `json:"name"`
	ID       DatabaseID `json:"id"`
	MaxBytes int64      `json:"max_bytes,omitempty"`
	// Settings contains its own ones, by their whole names.
	Settings map[string]string `json:"settings,omitempty"`
}

// SettingsAs returns the settings of the database for a copy with another name.
func (d Database) SettingsAs(name string) map[string]string {
	return model.CopySettings(d.Settings, d.Name, name)
}

// User is a user with what recognizes its tokens.
type User struct {
	Name     string    `json:"name"`
	Role     string    `json:"role"`
	Database string    `json:"database,omitempty"`
	Disabled bool      `json:"disabled,omitempty"`
	Expires  time.Time `json:"expires,omitzero"`
	Tokens   []Token   `json:"tokens,omitempty"`
}

// IsFirstAdmin reports whether every new cluster has a user of this name.
func (u User) IsFirstAdmin() bool { return u.Name == system.FirstAdmin && u.Database == "" }

// Token is the stored part of a user's token.
type Token struct {
	// SHA256 is the hash of the secret, in hexadecimal digits.
	SHA256  string    `json:"sha256"`
	Label   string    `json:"label,omitempty"`
	Role    string    `json:"role,omitempty"`
	Expires time.Time `json:"expires,omitzero"`
}

// TakeInventory returns the inventory as of the last entry that the database default has applied.
func TakeInventory(root *engine.Engine) Inventory {
	s := root.State()
	in := Inventory{
		Cluster: hex.EncodeToString(s.Cluster[:]), Settings: root.ChangedSettings(), Predecessors: s.Predecessors,
	}
	for _, d := range s.Databases().Finished() {
		own := make(map[string]string)
		for _, name := range model.SettingsOf(d.Name) {
			if value := s.DatabaseSettings[name]; value != "" {
				own[name] = value
			}
		}
		in.Databases = append(in.Databases, Database{d.Name, d.ID, d.MaxBytes, own})
	}
	tokens := make(map[string][]Token)
	for hash, t := range s.Users.Tokens() {
		token := Token{hex.EncodeToString(hash[:]), t.Label, tokenRole(t.Role), timeOf(t.Expires)}
		tokens[t.User] = append(tokens[t.User], token)
	}
	for _, u := range s.Users.All() {
		own := tokens[u.Name]
		slices.SortFunc(own, func(a, b Token) int { return cmp.Compare(a.SHA256, b.SHA256) })
		role := identity.StoredRole(u.Role).String()
		in.Users = append(in.Users, User{u.Name, role, u.Database, u.Disabled, timeOf(u.Expires), own})
	}
	for _, a := range s.Authorities {
		in.Authorities = append(in.Authorities, a.Certificate)
	}
	if len(s.Authorities) > 1 {
		in.Authorities = append(in.Authorities, s.Authorities[0].Bridge)
	}
	return in
}

// tokenRole returns the name of the role that limits a token, or "" if it has none.
func tokenRole(role uint8) string {
	if role == 0 {
		return ""
	}
	return identity.StoredRole(role).String()
}

func timeOf(unixNano int64) time.Time {
	if unixNano == 0 {
		return time.Time{}
	}
	return time.Unix(0, unixNano).UTC()
}

// Check returns an error if no cluster can have the user.
func (u User) Check() error {
	_, err := identity.ParseRole(u.Role)
	if err = errors.Join(err, identity.CheckName(u.Name), checkExpiry(u.Expires)); err == nil && u.Database != "" {
		err = model.CheckDatabaseName(u.Database)
	}
	for _, t := range u.Tokens {
		err = cmp.Or(err, t.check())
	}
	if err != nil {
		return fmt.Errorf("user %.64q: %w", u.Name, err)
	}
	return nil
}

func (t Token) check() error {
	if hash, err := hex.DecodeString(t.SHA256); err != nil || len(hash) != len(identity.UserTokenHash(nil)) {
		return errors.New("the hash of a token is not a SHA-256 in hexadecimal digits")
	}
	_, err := identity.ParseTokenRole(cmp.Or(t.Role, identity.RoleAdmin.String()))
	if t.Expires.Equal(timeOf(system.RevokedExpiry)) {
		return err
	}
	return errors.Join(err, checkExpiry(t.Expires))
}

func checkExpiry(t time.Time) error {
	if !t.IsZero() && (t.Year() <= 1970 || t.Year() > 2200) {
		return fmt.Errorf("%v is not a time of expiry", t)
	}
	return nil
}

// SameRights reports whether two users differ only in their names and tokens.
func (u User) SameRights(other User) bool {
	return u.Role == other.Role && u.Database == other.Database && u.Disabled == other.Disabled &&
		u.Expires.Equal(other.Expires)
}
