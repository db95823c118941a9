package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/shell/repl"
	"github.com/rsqld/rsqld/transport/identity"
)

const keepTokensUsage = "keep the users' tokens valid, except those that were revoked at that moment"

// userRestore gives a running cluster the users of an inventory. It never changes the rights of one that exists.
type userRestore struct {
	campaign
	// present is what the cluster had before.
	present    restore.Inventory
	keepTokens bool
}

// inherit makes the cluster one that the tokens of a former cluster accept. key may be nil.
func (r userRestore) inherit(ctx context.Context, former restore.Inventory, key []byte) error {
	isIn := func(list [][]byte, der []byte) bool {
		return slices.ContainsFunc(list, func(other []byte) bool { return bytes.Equal(other, der) })
	}
	hasTokens := slices.ContainsFunc(former.Users, func(u restore.User) bool { return len(u.Tokens) > 0 })
	isRetired := func(der []byte) bool { return !isIn(r.present.Authorities, der) }
	switch isSame := former.Cluster == r.present.Cluster; {
	case !r.keepTokens, !hasTokens, isIn(r.present.Predecessors, former.Authorities[0]):
		return nil
	case isSame && slices.ContainsFunc(former.Authorities, isRetired):
		return errors.New("the cluster has replaced its authority since, which has ended these tokens: omit --keep-tokens")
	case isSame:
		return nil
	case len(r.present.Authorities) != 1:
		return errors.New("the cluster is replacing its authority: run `rsqld ca rotate --finish` first")
	case len(key) == 0:
		r.progress.printf("warning: there is no restore key, so the tokens are valid only over HTTP; " +
			"the shell and the Go driver need new ones\n")
		return nil
	}
	added, err := identity.Endorse(key, slices.Concat(former.Authorities, former.Predecessors), r.present.Authorities[0])
	if err != nil {
		return err
	}
	all := slices.Concat(r.present.Predecessors, added)
	if err := identity.CheckPredecessors(all); err != nil {
		return err
	}
	var args []string
	for _, der := range all {
		args = append(args, string(der))
	}
	return r.control(ctx, "predecessors", args...)
}

// errOtherRights is wrapped by the error of userRestore.run if all other users are restored.
var errOtherRights = errors.New("these users exist with other rights, so their saved tokens are not valid")

// run restores the users of an inventory.
func (r userRestore) run(ctx context.Context, saved restore.Inventory) error {
	present := make(map[string]restore.User)
	for _, u := range r.present.Users {
		present[u.Name] = u
	}
	isSame := saved.Cluster == r.present.Cluster
	var unchanged, refused []string
	for i, u := range saved.Users {
		r.progress.set(fmt.Sprintf("restoring user %d of %d", i+1, len(saved.Users)))
		if !r.keepTokens {
			u.Tokens = nil
		}
		switch known, exists := present[u.Name]; {
		case exists && !u.SameRights(known) && !isSame && len(u.Tokens) > 0 && !u.Disabled:
			refused = append(refused, u.Name)
		case exists && !u.SameRights(known), exists && isSame && wasRevoked(u, known):
			unchanged = append(unchanged, u.Name)
		case !exists, len(u.Tokens) > 0:
			if err := r.restoreUser(ctx, u); err != nil {
				return fmt.Errorf("restoring the user %s: %w", u.Name, err)
			}
		}
	}
	if unchanged != nil {
		r.progress.printf("note: these users keep their present rights and tokens: %s\n", repl.SomeNames(unchanged))
	}
	if refused != nil {
		return fmt.Errorf("%w: %s; give them new ones with `rsqld user token`", errOtherRights, repl.SomeNames(refused))
	}
	return nil
}

// wasRevoked reports whether a user had tokens and has none of them now. A revocation ends all tokens of a user.
func wasRevoked(then, now restore.User) bool {
	return len(then.Tokens) > 0 && !slices.ContainsFunc(then.Tokens, func(t restore.Token) bool {
		return slices.ContainsFunc(now.Tokens, func(other restore.Token) bool { return other.SHA256 == t.SHA256 })
	})
}

func (r userRestore) restoreUser(ctx context.Context, u restore.User) error {
	text, err := json.Marshal(u)
	if err != nil {
		return err
	}
	return r.control(ctx, "restore_user", u.Name, string(text))
}
