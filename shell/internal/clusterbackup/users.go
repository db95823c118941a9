package clusterbackup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/transport/identity"
)

// Endorse checks that a cluster can keep the tokens of an inventory, and returns the predecessors that it needs for
// them, or nil. Without a restore key, they make the tokens valid only over HTTP.
func Endorse(saved, present restore.Inventory, key []byte) (predecessors [][]byte, _ error) {
	isRetired := func(der []byte) bool { return !hasCertificate(present.Authorities, der) }
	switch isSame := saved.Cluster == present.Cluster; {
	case !slices.ContainsFunc(saved.Users, func(u restore.User) bool { return len(u.Tokens) > 0 }):
		return nil, nil
	case isSame && slices.ContainsFunc(saved.Authorities, isRetired):
		return nil, errors.New("the cluster has replaced its authority since, which has ended these tokens or some " +
			"of them: omit --keep-tokens")
	case isSame:
		return nil, nil
	case len(present.Authorities) != 1:
		return nil, errors.New("the cluster is replacing its authority: run `rsqld ca rotate --finish` first")
	}
	return identity.Endorse(key, lineage(saved), present.Predecessors, present.Authorities[0])
}

// Users executes the result of PlanUsers. It stores the predecessors of Endorse last, so that they prove a complete
// restore.
func (r *Restore) Users(ctx context.Context, plans []UserPlan, predecessors [][]byte) error {
	for i, p := range plans {
		if p.Action != RestoreUser {
			continue
		}
		r.Observer.Stage(Step{i + 1, len(plans), p.Name}, "restoring the user")
		text, err := json.Marshal(p.User)
		if err == nil {
			err = r.tell(ctx, "restore_user", p.Name, string(text))
		}
		if err != nil {
			return fmt.Errorf("restoring the user %s: %w", p.Name, err)
		}
	}
	if len(predecessors) <= len(r.Present.Predecessors) {
		return nil
	}
	var args []string
	for _, der := range predecessors {
		args = append(args, string(der))
	}
	if err := r.tell(ctx, "predecessors", args...); err != nil {
		return fmt.Errorf("keeping the tokens: %w", err)
	}
	return nil
}
