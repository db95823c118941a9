package system

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// Authority is a certificate authority of the cluster. The engine does not parse the certificates.
type Authority struct {
	// Number is 1 for the first authority and increases by 1 with each successor.
	Number uint64
	// Certificate is the authority's self-signed certificate (X.509, DER). Bridge is a certificate for the same
	// authority, signed by its predecessor; it is empty for the first authority.
	Certificate, Bridge []byte
	// Request identifies the request that created the authority.
	Request []byte
	// Entry is the index of the entry from which on the authority is trusted. Credentials that were issued before it
	// become invalid when the preceding authority is retired.
	Entry raft.Index
}

func (s *State) loadAuthorities(conn *sqlite.Conn) (err error) {
	const sql = "SELECT number, certificate, bridge, request, entry FROM _rsqld_authorities ORDER BY number DESC"
	s.Authorities, err = model.QueryAll(conn, sql, func(stmt *sqlite.Stmt) Authority {
		return Authority{
			Number: uint64(stmt.ColumnInt64(0)), Certificate: stmt.ColumnBytes(1, nil),
			Bridge:  stmt.ColumnBytes(2, nil),
			Request: stmt.ColumnBytes(3, nil), Entry: raft.Index(stmt.ColumnInt64(4)),
		}
	})
	return err
}

func (t *Tables) insertAuthority(index raft.Index, a *commandpb.Authority) error {
	return model.Exec(t.Conn, "INSERT INTO _rsqld_authorities VALUES (?, ?, ?, ?, ?)",
		int64(a.Number), a.Certificate, a.Bridge, a.Request, int64(index))
}

// authorities reads the authorities from the database, including changes of the open batch.
func (t *Tables) authorities() ([]Authority, error) {
	var s State
	if err := s.loadAuthorities(t.Conn); err != nil {
		return nil, err
	}
	if len(s.Authorities) == 0 {
		return nil, model.ErrNotBootstrapped
	}
	return s.Authorities, nil
}

// trustAuthority adds the successor of the cluster's authority. Both are trusted until retireAuthority.
func (t *Tables) trustAuthority(index raft.Index, a *commandpb.Authority) error {
	known, err := t.authorities()
	switch {
	case err != nil:
		return err
	case bytes.Equal(known[0].Request, a.Request):
		return nil
	case len(known) > 1:
		return model.ErrRotating
	case a.Number != known[0].Number+1:
		return model.ErrAuthority
	}
	return t.insertAuthority(index, a)
}

// retireAuthority removes all authorities but the successor, and the credentials that were issued before it. It does
// nothing if this has already been done.
func (t *Tables) retireAuthority(r *commandpb.RetireAuthority) error {
	known, err := t.authorities()
	switch {
	case err != nil:
		return err
	case known[0].Number != r.Successor:
		return model.ErrAuthority
	case len(known) == 1:
		return nil
	}
	var s State
	if err := s.loadUsers(t.Conn); err != nil {
		return err
	}
	since := known[0].Entry
	if stale := s.Users.IssuedBefore(since, t.State.Clock); len(stale) > 0 && !r.Force {
		return model.Refuse(staleCredentialsError(stale))
	}
	for _, sql := range []string{
		"DELETE FROM _rsqld_authorities WHERE entry < ?",
		"DELETE FROM _rsqld_user_tokens WHERE entry < ?",
		// The nodes replace the credentials of the first administrator themselves (admin.pem).
		"UPDATE _rsqld_users SET certified = 0 WHERE certified < ? AND name <> '" + FirstAdmin + "'",
	} {
		if err := model.Exec(t.Conn, sql, int64(since)); err != nil {
			return err
		}
	}
	return t.deletePredecessors()
}

// staleCredentialsError lists the credentials that prevent the retirement of an authority.
func staleCredentialsError(stale map[string][]string) error {
	var b strings.Builder
	for _, user := range slices.Sorted(maps.Keys(stale)) {
		fmt.Fprintf(&b, "; %s: %s", user, strings.Join(stale[user], ", "))
	}
	return errors.New("these credentials would stop working" + b.String() + "; replace each " +
		"(`rsqld user token NAME`, with the same --label, or with -o FILE for a certificate), " +
		"or discard them with --force")
}

// IssuedBefore returns the credentials, by user name, that were issued before an entry, have not expired at the time
// now, and were not replaced by a newer certificate or a newer token with the same label.
func (u *Users) IssuedBefore(entry raft.Index, now int64) map[string][]string {
	type kind struct{ user, label string }
	replaced, old := make(map[kind]bool), make(map[kind]bool)
	for _, t := range u.tokens {
		switch {
		case t.Entry >= entry:
			replaced[kind{t.User, t.Label}] = true
		case t.Expires == 0 || now < t.Expires:
			old[kind{t.User, t.Label}] = true
		}
	}
	stale := make(map[string][]string)
	for name, user := range u.byName {
		if user.Certified != 0 && user.Certified < entry {
			stale[name] = append(stale[name], "certificate")
		}
	}
	for _, k := range slices.SortedFunc(maps.Keys(old), func(a, b kind) int {
		return strings.Compare(a.label, b.label)
	}) {
		if !replaced[k] {
			stale[k.user] = append(stale[k.user], strings.TrimSpace("token "+k.label))
		}
	}
	return stale
}

// Configure stores a configuration. It also records which nodes are or were voters in it, because voters have the key
// of the cluster's authority. A learner that becomes a voter is no longer a permanent learner.
func (t *Tables) Configure(index raft.Index, c raft.Configuration) error {
	defer model.Suspend(t.Conn).Resume()
	before := &t.State.Base.Configuration
	for _, id := range slices.Concat(before.Voters, c.Voters) {
		if err := model.Exec(t.Conn, "UPDATE _rsqld_members SET voted = ?, learner = learner AND ? WHERE id = ?",
			int64(index), before.Voter(id), int64(id)); err != nil {
			return fmt.Errorf("recording the voters of a configuration: %w", err)
		}
	}
	t.State.Base.Configuration, t.State.Base.ConfigurationIndex = c, index
	t.changed = true
	return nil
}
