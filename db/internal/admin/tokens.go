package admin

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/db/internal/trust"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
)

// Join tokens admit nodes. There are two kinds:
//
//   - The standing token admits any number of nodes. The first node writes it to its data directory, so that a new
//     cluster can be built easily. It expires engine.StandingLifetime after the cluster has reached
//     engine.StandingVoters voters.
//   - Every other token admits one node within its lifetime, by default tokenLifetime.
//
// The cluster stores only what is needed to verify a token, not the token itself. The leader decides each join, so that
// a token becomes invalid on all nodes at the same time.

const (
	// tokenLifetime is the default lifetime of a token for one node.
	tokenLifetime = time.Hour
	// maxLifetime is the maximum lifetime of tokens and users.
	maxLifetime = 100 * 365 * 24 * time.Hour
	// minTokenPrefix is the minimum number of digits in a prefix of a join token's ID.
	minTokenPrefix = 4
)

// parseLifetime parses a duration, or a number of days.
func parseLifetime(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if digits, inDays := strings.CutSuffix(text, "d"); inDays {
		var days uint64
		days, err = strconv.ParseUint(digits, 10, 16)
		d = time.Duration(days) * 24 * time.Hour
	}
	if err != nil || d <= 0 || d > maxLifetime {
		return 0, fmt.Errorf("%.64q is not a duration above zero and up to 100 years, like 90m or 90d", text)
	}
	return d, nil
}

// token implements the verb that manages join tokens. Its arguments are "list", "revoke ID", or the options of a new
// token, which it returns.
func (c *caller) token(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	switch {
	case len(args) == 1 && args[0] == "list":
		return c.listTokens(), nil
	case len(args) == 2 && args[0] == "revoke":
		return c.revokeToken(ctx, term, args[1])
	}
	minted := &commandpb.MintToken{Uses: 1, Maker: c.session.Account.Name}
	lifetime := time.Duration(0)
	for _, arg := range args {
		key, value, _ := strings.Cut(arg, "=")
		var err error
		switch {
		case arg == "learner":
			minted.Learner = true
		case arg == "rotate":
			minted.Standing, minted.Uses = true, 0
		case key == "ttl":
			lifetime, err = parseLifetime(value)
		default:
			err = fmt.Errorf("the arguments of token are list, revoke ID, or the options learner, rotate and ttl=DURATION")
		}
		if err != nil {
			return nil, fault.Protocol("%v", err)
		}
	}
	return c.mintToken(ctx, term, minted, lifetime)
}

// mintToken creates a token with a lifetime, or the default if it is 0. The cluster does not store the token, so the
// result is the only copy.
func (c *caller) mintToken(ctx context.Context, term raft.Term, minted *commandpb.MintToken, lifetime time.Duration) (*session.Table, *fault.Error) {
	switch {
	case lifetime != 0:
	case !minted.Standing:
		lifetime = tokenLifetime
	case len(c.admin.replica.Status().Configuration.Voters) >= engine.StandingVoters:
		lifetime = engine.StandingLifetime
	}
	if lifetime != 0 { // otherwise the token expires after the third voter has joined
		minted.Expires = c.admin.clock.TokenTime() + int64(lifetime)
	}
	known, err := c.admin.trust.Authorities()
	if err != nil {
		return nil, fault.Busy(err.Error())
	}
	token := identity.NewToken(known.Trusted[0])
	id, key := token.ID(), token.Key()
	minted.Id, minted.Key = id[:], key[:]
	failed := c.admin.stores.Change(ctx, term, &commandpb.Command{Body: &commandpb.Command_MintToken{MintToken: minted}})
	return &session.Table{Columns: []string{"token"}, Rows: [][]any{{token.String()}}}, failed
}

// revokeToken revokes the token whose ID begins with prefix. The nodes that it has admitted remain members.
func (c *caller) revokeToken(ctx context.Context, term raft.Term, prefix string) (*session.Table, *fault.Error) {
	prefix = strings.ToLower(prefix)
	if len(prefix) < minTokenPrefix || strings.Trim(prefix, "0123456789abcdef") != "" { // it may be a secret, so the error does not contain it
		return nil, fault.Protocol("use at least the first %d digits of a join token's ID: `rsqld token list` shows the IDs", minTokenPrefix)
	}
	found := slices.DeleteFunc(c.admin.engine.Tokens(), func(t engine.Token) bool { return !strings.HasPrefix(hex.EncodeToString(t.ID[:]), prefix) })
	switch len(found) {
	case 0:
		return nil, fault.Protocol("there is no join token %.64q: `rsqld token list` shows the tokens", prefix)
	case 1:
		return &session.Table{}, c.admin.stores.Change(ctx, term, &commandpb.Command{Body: &commandpb.Command_RevokeToken{
			RevokeToken: &commandpb.RevokeToken{Id: found[0].ID[:]}}})
	}
	return nil, fault.Protocol("%d join tokens begin with %.64q: use more digits", len(found), prefix)
}

// listTokens returns a row for each join token, including expired ones.
func (c *caller) listTokens() *session.Table {
	t := &session.Table{Columns: []string{"id", "role", "state", "age", "expires", "uses", "maker"}}
	now := c.admin.clock.TokenTime()
	for _, token := range c.admin.engine.Tokens() {
		role, state, uses, maker := "voter", "valid", fmt.Sprint(token.Used), token.Maker
		if token.Learner {
			role = "learner"
		}
		switch token.Ended(now) {
		case engine.ErrTokenExpired:
			state = "expired"
		case engine.ErrTokenUsed:
			state = "used up"
		}
		if token.Uses != 0 {
			uses = fmt.Sprintf("%d of %d", token.Used, token.Uses)
		}
		if maker == "" {
			maker = "the first node"
		}
		expires := fmt.Sprintf("%.0fh after voter %d", engine.StandingLifetime.Hours(), engine.StandingVoters)
		if token.Expires != 0 {
			expires = time.Unix(0, token.Expires).UTC().Format(time.RFC3339)
		}
		t.Rows = append(t.Rows, []any{hex.EncodeToString(token.ID[:]), role, state, trust.Days(time.Duration(max(now-token.Created, 0))), expires, uses, maker})
	}
	return t
}
