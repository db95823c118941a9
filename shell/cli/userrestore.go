package cli

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/shell/repl"
	"github.com/rsqld/rsqld/transport/identity"
)

const keepTokensUsage = "keep the tokens that were valid at the restored moment"

// userRestore gives a running cluster the users of an inventory. It never changes the rights of one that exists.
type userRestore struct {
	campaign
	// present is what the cluster had before.
	present    restore.Inventory
	keepTokens bool

	// hadTokens reports that the cluster may have had the saved tokens. One that an existing user lacks may then have been
	// revoked, of which a cluster keeps no record.
	hadTokens bool
	// isRotated reports that the backup is of another cluster, and that this one has retired an authority. That has ended
	// single tokens, and deleted the predecessors.
	isRotated    bool
	predecessors [][]byte
}

// hasCertificate reports whether a list contains a certificate.
func hasCertificate(list [][]byte, der []byte) bool {
	return slices.ContainsFunc(list, func(other []byte) bool { return bytes.Equal(other, der) })
}

// lineage returns the certificates of a cluster's authorities, and of those whose tokens it has kept.
func lineage(in restore.Inventory) [][]byte { return slices.Concat(in.Authorities, in.Predecessors) }

// isFirstAuthority reports whether a cluster was founded with a certificate.
func isFirstAuthority(der []byte) bool {
	ca, err := x509.ParseCertificate(der)
	return err == nil && identity.Number(ca) == 1
}

// prepare checks that the cluster can keep the tokens of an inventory, and computes its predecessors. key may be nil.
func (r *userRestore) prepare(former restore.Inventory, key []byte) (err error) {
	hasTokens := slices.ContainsFunc(former.Users, func(u restore.User) bool { return len(u.Tokens) > 0 })
	isRetired := func(der []byte) bool { return !hasCertificate(r.present.Authorities, der) }
	isSame := former.Cluster == r.present.Cluster
	r.isRotated = !isSame && !slices.ContainsFunc(r.present.Authorities, isFirstAuthority)
	r.hadTokens = isSame || r.isRotated || slices.ContainsFunc(lineage(former), func(der []byte) bool {
		return hasCertificate(lineage(r.present), der)
	})
	switch {
	case !r.keepTokens, !hasTokens:
		return nil
	case isSame && slices.ContainsFunc(former.Authorities, isRetired):
		return errors.New("the cluster has replaced its authority since, which has ended these tokens or some of them: omit --keep-tokens")
	case isSame:
		return nil
	case len(r.present.Authorities) != 1:
		return errors.New("the cluster is replacing its authority: run `rsqld ca rotate --finish` first")
	case len(key) == 0:
		r.progress.printf("warning: there is no restore key, so the tokens are valid only over HTTP; " +
			"the shell and the Go driver need new ones\n")
	}
	r.predecessors, err = identity.Endorse(key, lineage(former), r.present.Predecessors, r.present.Authorities[0])
	return err
}

// errOtherRights is wrapped by the error of userRestore.run if it has restored the remaining users.
var errOtherRights = errors.New("these users exist with other rights, so their saved tokens are not valid")

// run restores the users of an inventory. It stores the predecessors last, so that they prove a complete restore.
func (r *userRestore) run(ctx context.Context, saved restore.Inventory) error {
	present := make(map[string]restore.User)
	for _, u := range r.present.Users {
		present[u.Name] = u
	}
	var unchanged, revoked, refused []string
	for i, u := range saved.Users {
		r.progress.set(fmt.Sprintf("restoring user %d of %d", i+1, len(saved.Users)))
		known, exists := present[u.Name]
		isRevoked := exists && r.mayBeRevoked(u, known)
		hasOthers := slices.ContainsFunc(known.Tokens, func(t restore.Token) bool { return !hasToken(u, t) })
		if !r.keepTokens {
			u.Tokens = nil
		}
		switch {
		case exists && !u.SameRights(known) && !r.hadTokens && len(u.Tokens) > 0 && !u.Disabled:
			refused = append(refused, u.Name)
			continue
		case exists && !u.SameRights(known), isRevoked:
			unchanged = append(unchanged, u.Name)
			if isRevoked && r.keepTokens {
				revoked = append(revoked, u.Name)
			}
			continue
		case hasOthers:
			unchanged = append(unchanged, u.Name)
		}
		if exists && len(u.Tokens) == 0 {
			continue
		}
		if err := r.restoreUser(ctx, u); err != nil {
			return fmt.Errorf("restoring the user %s: %w", u.Name, err)
		}
	}
	if err := r.storePredecessors(ctx); err != nil {
		return fmt.Errorf("keeping the tokens: %w", err)
	}
	if unchanged != nil {
		r.progress.printf("note: these users keep rights or tokens that differ from the saved ones: %s\n", repl.SomeNames(unchanged))
	}
	if revoked != nil {
		r.progress.printf("warning: the saved tokens of %s stay invalid, because they may have been revoked here; "+
			"if they were not, run `rsqld user remove NAME` and restore again\n", repl.SomeNames(revoked))
	}
	if refused != nil {
		return fmt.Errorf("%w: %s; give them new ones with `rsqld user token`", errOtherRights, repl.SomeNames(refused))
	}
	return nil
}

func (r *userRestore) storePredecessors(ctx context.Context) error {
	if len(r.predecessors) <= len(r.present.Predecessors) {
		return nil
	}
	var args []string
	for _, der := range r.predecessors {
		args = append(args, string(der))
	}
	return r.control(ctx, "predecessors", args...)
}

func hasToken(u restore.User, t restore.Token) bool {
	return slices.ContainsFunc(u.Tokens, func(own restore.Token) bool { return own.SHA256 == t.SHA256 })
}

// mayBeRevoked reports whether the cluster may have ended saved tokens of a user. A revocation ends all of them.
func (r *userRestore) mayBeRevoked(then, now restore.User) bool {
	lacking := len(slices.DeleteFunc(slices.Clone(then.Tokens), func(t restore.Token) bool { return hasToken(now, t) }))
	return r.hadTokens && lacking > 0 && (lacking == len(then.Tokens) || r.isRotated)
}

func (r *userRestore) restoreUser(ctx context.Context, u restore.User) error {
	text, err := json.Marshal(u)
	if err != nil {
		return err
	}
	return r.control(ctx, "restore_user", u.Name, string(text))
}
