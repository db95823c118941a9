package engine

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/command/commandpb"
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

// Authorities returns the authorities that the cluster trusts, the newest first: two during a rotation, none before
// Bootstrap. The caller must not modify them.
func (e *Engine) Authorities() []Authority { return e.committed.Load().authorities }

func (s *state) loadAuthorities(conn *sqlite.Conn) (err error) {
	const sql = "SELECT number, certificate, bridge, request, entry FROM _rsqld_authorities ORDER BY number DESC"
	s.authorities, err = queryAll(conn, sql, func(stmt *sqlite.Stmt) Authority {
		return Authority{
			Number: uint64(stmt.ColumnInt64(0)), Certificate: stmt.ColumnBytes(1, nil), Bridge: stmt.ColumnBytes(2, nil),
			Request: stmt.ColumnBytes(3, nil), Entry: raft.Index(stmt.ColumnInt64(4)),
		}
	})
	return err
}

func (w *writer) insertAuthority(index raft.Index, a *commandpb.Authority) error {
	return execInternal(w.conn, "INSERT INTO _rsqld_authorities VALUES (?, ?, ?, ?, ?)",
		int64(a.Number), a.Certificate, a.Bridge, a.Request, int64(index))
}

// authorities reads the authorities from the database, including changes of the open batch.
func (w *writer) authorities() ([]Authority, error) {
	var s state
	if err := s.loadAuthorities(w.conn); err != nil {
		return nil, err
	}
	if len(s.authorities) == 0 {
		return nil, ErrNotBootstrapped
	}
	return s.authorities, nil
}

// trustAuthority adds the successor of the cluster's authority. Both are trusted until retireAuthority.
func (w *writer) trustAuthority(index raft.Index, a *commandpb.Authority) error {
	known, err := w.authorities()
	switch {
	case err != nil:
		return err
	case bytes.Equal(known[0].Request, a.Request):
		return nil
	case len(known) > 1:
		return ErrRotating
	case a.Number != known[0].Number+1:
		return ErrAuthority
	}
	return w.insertAuthority(index, a)
}

// retireAuthority removes all authorities but the successor, and the credentials that were issued before it. It does
// nothing if this has already been done.
func (w *writer) retireAuthority(r *commandpb.RetireAuthority) error {
	known, err := w.authorities()
	switch {
	case err != nil:
		return err
	case known[0].Number != r.Successor:
		return ErrAuthority
	case len(known) == 1:
		return nil
	}
	var s state
	if err := s.loadUsers(w.conn); err != nil {
		return err
	}
	since := known[0].Entry
	if stale := s.users.IssuedBefore(since, w.state.clock); len(stale) > 0 && !r.Force {
		return &refusal{staleCredentialsError(stale)}
	}
	for _, sql := range []string{
		"DELETE FROM _rsqld_authorities WHERE entry < ?",
		"DELETE FROM _rsqld_user_tokens WHERE entry < ?",
		// The nodes replace the credentials of the first administrator themselves (admin.pem).
		"UPDATE _rsqld_users SET certified = 0 WHERE certified < ? AND name <> '" + FirstAdmin + "'",
	} {
		if err := execInternal(w.conn, sql, int64(since)); err != nil {
			return err
		}
	}
	return nil
}

// staleCredentialsError lists the credentials that prevent the retirement of an authority.
func staleCredentialsError(stale map[string][]string) error {
	var b strings.Builder
	for _, user := range slices.Sorted(maps.Keys(stale)) {
		fmt.Fprintf(&b, "; %s: %s", user, strings.Join(stale[user], ", "))
	}
	return errors.New("these credentials would stop working" + b.String() + "; replace each (`rsqld user token NAME`, with the same --label, or " +
		"with -o FILE for a certificate), or discard them with --force")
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
	for _, k := range slices.SortedFunc(maps.Keys(old), func(a, b kind) int { return strings.Compare(a.label, b.label) }) {
		if !replaced[k] {
			stale[k.user] = append(stale[k.user], strings.TrimSpace("token "+k.label))
		}
	}
	return stale
}

// configure stores a configuration. It also records which nodes are or were voters in it, because voters have the key
// of the cluster's authority. A learner that becomes a voter is no longer a permanent learner.
func (w *writer) configure(index raft.Index, c raft.Configuration) error {
	before := &w.state.base.Configuration
	for _, id := range slices.Concat(before.Voters, c.Voters) {
		if err := execInternal(w.conn, "UPDATE _rsqld_members SET voted = ?, learner = learner AND ? WHERE id = ?",
			int64(index), before.Voter(id), int64(id)); err != nil {
			return fmt.Errorf("recording the voters of a configuration: %w", err)
		}
	}
	w.state.base.Configuration, w.state.base.ConfigurationIndex = c, index
	w.changed = true
	return nil
}
