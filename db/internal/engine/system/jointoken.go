package system

import (
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// StandingLifetime is the lifetime of the standing token after the cluster has reached StandingVoters voters.
const (
	StandingLifetime = 24 * time.Hour
	StandingVoters   = 3
)

// Token is the stored part of a join token. It is sufficient to verify a proof of the token, but not to create one.
type Token struct {
	ID  [8]byte
	Key [32]byte
	// Learner reports that the token admits only learners.
	Learner bool
	// Uses is the maximum number of nodes that the token admits, or 0 for no limit. Used is the number that it has
	// admitted.
	Uses, Used int
	// Expires is the expiration time by the leader's clock in Unix nanoseconds, or 0 for none.
	Expires int64
	// Standing reports that the token was created with the cluster or by a rotation, for any number of nodes. There is
	// at most one.
	Standing bool
	// Created is the leader's clock in Unix nanoseconds when the token was created.
	Created int64
	// Maker is the user who created the token. It is empty if the token was created with the cluster.
	Maker string
}

// Ended returns the reason why the token admits no further node at the time now, or nil.
func (t *Token) Ended(now int64) error {
	switch {
	case t.Expires != 0 && now >= t.Expires:
		return model.ErrTokenExpired
	case t.Uses != 0 && t.Used >= t.Uses:
		return model.ErrTokenUsed
	}
	return nil
}

func (s *State) loadTokens(conn *sqlite.Conn) error {
	s.Tokens = make(map[[8]byte]Token)
	return queryTokens(conn, "", func(t Token) { s.Tokens[t.ID] = t })
}

// queryTokens calls row for each token that satisfies the WHERE clause.
func queryTokens(conn *sqlite.Conn, where string, row func(Token), args ...any) error {
	const sql = "SELECT id, key, learner, uses, used, expires, standing, created, maker FROM _rsqld_tokens "
	return model.Query(conn, sql+where, func(stmt *sqlite.Stmt) error {
		t := Token{
			Learner: stmt.ColumnInt64(2) != 0, Uses: int(stmt.ColumnInt64(3)), Used: int(stmt.ColumnInt64(4)),
			Expires: stmt.ColumnInt64(5), Standing: stmt.ColumnInt64(6) != 0, Created: stmt.ColumnInt64(7),
			Maker: stmt.ColumnText(8),
		}
		copy(t.ID[:], stmt.ColumnRaw(0))
		copy(t.Key[:], stmt.ColumnRaw(1))
		row(t)
		return nil
	}, args...)
}

// token reads a token from the database, including changes of the open batch. It returns nil if there is none.
func (t *Tables) token(id []byte) (found *Token, err error) {
	err = queryTokens(t.Conn, "WHERE id = ?", func(token Token) { found = &token }, id)
	return found, err
}

// mintToken stores a token. Storing the same token again has no effect. A standing token replaces all others.
func (t *Tables) mintToken(token *commandpb.MintToken) error {
	known, err := t.token(token.Id)
	if err != nil {
		return err
	}
	if known != nil {
		if !slices.Equal(known.Key[:], token.Key) {
			return model.ErrTokenExists
		}
		return nil
	}
	if token.Standing {
		err = model.Exec(t.Conn, "DELETE FROM _rsqld_tokens")
	} else {
		err = t.deleteEndedTokens()
	}
	if err != nil {
		return err
	}
	return model.Exec(t.Conn, "INSERT INTO _rsqld_tokens VALUES (?, ?, ?, ?, 0, ?, ?, ?7, ?7, ?)", token.Id, token.Key,
		token.Learner, int64(token.Uses), token.Expires, token.Standing, t.State.Clock, token.Maker)
}

// deleteEndedTokens deletes used up and expired tokens if there are MaxTokens. Until then they are kept, so that an
// error can give the reason why a token is invalid.
func (t *Tables) deleteEndedTokens() error {
	count, err := model.QueryInt(t.Conn, "SELECT count(*) FROM _rsqld_tokens")
	if err != nil || count < model.MaxTokens {
		return err
	}
	const ended = "DELETE FROM _rsqld_tokens WHERE expires <> 0 AND expires <= ? OR uses <> 0 AND used >= uses"
	if err := model.Exec(t.Conn, ended, t.State.Clock); err != nil {
		return err
	}
	if t.Conn.Changes() == 0 {
		return model.ErrTooManyTokens
	}
	return nil
}

// spendToken counts a use of a token, or returns the reason why it is invalid. A node with the join secret needs no
// token.
func (t *Tables) spendToken(u *commandpb.UseToken) error {
	if len(u.Id) == 0 {
		return nil
	}
	token, err := t.token(u.Id)
	switch {
	case err != nil:
		return err
	case token == nil:
		return model.ErrTokenUnknown
	case token.Learner && !u.Member.Learner:
		return model.ErrTokenLearner
	}
	if err := token.Ended(t.State.Clock); err != nil {
		return err
	}
	return model.Exec(t.Conn, "UPDATE _rsqld_tokens SET used = used + 1 WHERE id = ?", u.Id)
}

func (t *Tables) revokeToken(id []byte) error {
	if err := model.Exec(t.Conn, "DELETE FROM _rsqld_tokens WHERE id = ?", id); err != nil {
		return err
	}
	if t.Conn.Changes() == 0 {
		return model.ErrTokenUnknown
	}
	return nil
}

// LimitStandingToken sets the expiration time of the standing token when a configuration has StandingVoters voters. It
// uses the clock of the last command, which is approximately the time when the last voter joined. Therefore no separate
// command is necessary.
func (t *Tables) LimitStandingToken(c raft.Configuration) error {
	defer model.Suspend(t.Conn).Resume()
	if len(c.Voters) < StandingVoters {
		return nil
	}
	const sql = "UPDATE _rsqld_tokens SET expires = ?1 + ?2, made = ?1 WHERE standing AND expires = 0"
	if err := model.Exec(t.Conn, sql, t.State.Clock, int64(StandingLifetime)); err != nil {
		return err
	}
	t.changed = t.changed || t.Conn.Changes() > 0
	return nil
}
