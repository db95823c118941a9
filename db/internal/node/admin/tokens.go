package admin

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/node/trust"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
)

// Join tokens admit nodes. There are two kinds:
//
//   - The standing token admits any number of nodes. The first node writes it to its data directory, so that a new
//     cluster can be built easily. It expires system.StandingLifetime after the cluster has reached
//     system.StandingVoters voters.
//   - Every other token admits one node within its lifetime, by default tokenLifetime.
//
// The cluster stores only what is needed to verify a token, not the token itself. The leader decides each join, so that
// a token becomes invalid on all nodes at the same time.

const (
	// tokenLifetime is the default lifetime of a token for one node.
	tokenLifetime = time.Hour
	// minTokenPrefix is the minimum number of digits in a prefix of a join token's ID.
	minTokenPrefix = 4
)

// token implements the verb that manages join tokens. Its arguments are "list", "revoke ID", or the options of a new
// token, which it returns.
func (c *caller) token(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	switch {
	case len(args) == 1 && args[0] == "list":
		return c.listTokens(), nil
	case len(args) == 2 && args[0] == "revoke":
		return c.revokeToken(ctx, term, args[1])
	}
	minted, lifetime, err := parseTokenOptions(args)
	if err != nil {
		return nil, fault.Protocol("%v", err)
	}
	minted.Maker = c.session.Account.Name
	return c.mintToken(ctx, term, minted, lifetime)
}

// parseTokenOptions returns the kind of a new token, and its lifetime or 0.
func parseTokenOptions(args []string) (minted *commandpb.MintToken, lifetime time.Duration, err error) {
	minted = &commandpb.MintToken{Uses: 1}
	for _, arg := range args {
		switch key, value, _ := strings.Cut(arg, "="); {
		case arg == "learner":
			minted.Learner = true
		case arg == "rotate":
			minted.Standing, minted.Uses = true, 0
		case arg == "ttl=never":
			err = errors.New(`"never" is not a duration, and a join token must expire: use one like 90m or 90d`)
		case key == "ttl":
			lifetime, err = control.ParseLifetime(value)
		default:
			err = errors.New("the arguments of token are list, revoke ID, or the options learner, rotate and ttl=DURATION")
		}
		if err != nil {
			return nil, 0, err
		}
	}
	return minted, lifetime, nil
}

// mintToken creates a token with a lifetime, or the default if it is 0. The cluster does not store the token, so the
// result is the only copy.
func (c *caller) mintToken(ctx context.Context, term raft.Term, minted *commandpb.MintToken, lifetime time.Duration) (*session.Table, *fault.Error) {
	switch {
	case lifetime != 0:
	case !minted.Standing:
		lifetime = tokenLifetime
	case len(c.admin.replica.Status().Configuration.Voters) >= system.StandingVoters:
		lifetime = system.StandingLifetime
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
	return rows.Encode(control.IssuedToken{Token: token.String()}), cmp.Or(failed, c.checkAdministrator())
}

// revokeToken revokes the token whose ID begins with prefix. The nodes that it has admitted remain members.
func (c *caller) revokeToken(ctx context.Context, term raft.Term, prefix string) (*session.Table, *fault.Error) {
	prefix = strings.ToLower(prefix)
	if len(prefix) < minTokenPrefix || strings.Trim(prefix, "0123456789abcdef") != "" { // it may be a secret, so the error does not contain it
		return nil, fault.Protocol("use at least the first %d digits of a join token's ID: `rsqld token list` shows the IDs", minTokenPrefix)
	}
	found := slices.DeleteFunc(c.admin.engine.Tokens(), func(t system.Token) bool { return !strings.HasPrefix(hex.EncodeToString(t.ID[:]), prefix) })
	switch len(found) {
	case 0:
		return nil, fault.Protocol("there is no join token %.64q: `rsqld token list` shows the tokens", prefix)
	case 1:
		return &session.Table{}, c.admin.stores.Change(ctx, term, &commandpb.Command{Body: &commandpb.Command_RevokeToken{
			RevokeToken: &commandpb.RevokeToken{Id: found[0].ID[:]}}})
	}
	return nil, fault.Protocol("%d join tokens begin with %.64q: use more digits", len(found), prefix)
}

type joinToken struct {
	ID      string `column:"id"`
	Role    string `column:"role"`
	State   string `column:"state"`
	Age     string `column:"age"`
	Expires string `column:"expires"`
	Uses    string `column:"uses"`
	Maker   string `column:"maker"`
}

// listTokens returns a row for each join token, including expired ones.
func (c *caller) listTokens() *session.Table {
	var list []joinToken
	now := c.admin.clock.TokenTime()
	for _, token := range c.admin.engine.Tokens() {
		role, state, uses, maker := "voter", "valid", fmt.Sprint(token.Used), token.Maker
		if token.Learner {
			role = "learner"
		}
		switch token.Ended(now) {
		case model.ErrTokenExpired:
			state = "expired"
		case model.ErrTokenUsed:
			state = "used up"
		}
		if token.Uses != 0 {
			uses = fmt.Sprintf("%d of %d", token.Used, token.Uses)
		}
		if maker == "" {
			maker = "the first node"
		}
		expires := fmt.Sprintf("%.0fh after voter %d", system.StandingLifetime.Hours(), system.StandingVoters)
		if token.Expires != 0 {
			expires = time.Unix(0, token.Expires).UTC().Format(time.RFC3339)
		}
		age := trust.Days(time.Duration(max(now-token.Created, 0)))
		list = append(list, joinToken{hex.EncodeToString(token.ID[:]), role, state, age, expires, uses, maker})
	}
	return rows.Encode(list...)
}
