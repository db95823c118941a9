package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/shell/internal/clusterbackup"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

const keepTokensUsage = "keep the tokens that were valid at the restored moment"

// userRestore restores the users of the databases that a restore has brought, and explains the result.
type userRestore struct {
	databases *clusterbackup.Restore
	progress  *stageProgress

	keepsTokens  bool
	predecessors [][]byte
}

// keepTokens makes run keep the tokens of an inventory, if the cluster can. key may be nil.
func (u *userRestore) keepTokens(saved restore.Inventory, key []byte) (err error) {
	u.keepsTokens = true
	u.predecessors, err = clusterbackup.Endorse(saved, u.databases.Present, key)
	if u.predecessors != nil && len(key) == 0 {
		u.progress.printf("warning: there is no restore key, so the tokens are valid only over HTTP; " +
			"the shell and the Go driver need new ones\n")
	}
	return err
}

// errOtherRights is wrapped by the error of userRestore.run if it has restored the remaining users.
var errOtherRights = errors.New("these users exist with other rights, so their saved tokens are not valid")

func (u *userRestore) run(ctx context.Context) error {
	plans := clusterbackup.PlanUsers(u.databases.Restored(), u.databases.Present, u.keepsTokens)
	if err := u.databases.Users(ctx, plans, u.predecessors); err != nil {
		return err
	}
	var differing, revoked, refused []string
	for _, p := range plans {
		if p.Action == clusterbackup.RefuseUser {
			refused = append(refused, p.Name)
		} else if p.Reason != clusterbackup.Missing && p.Reason != clusterbackup.Compatible {
			differing = append(differing, p.Name)
		}
		if p.Reason == clusterbackup.Revoked && u.keepsTokens {
			revoked = append(revoked, p.Name)
		}
	}
	if u.predecessors != nil {
		u.progress.printf("note: the nodes of the former cluster accept the same tokens: " +
			"if this one replaces it, disable the old nodes so that they cannot start again\n")
	}
	if differing != nil {
		u.progress.printf("note: these users keep rights or tokens that differ from the saved ones: %s\n",
			repl.SomeNames(differing))
	}
	if revoked != nil {
		u.progress.printf("warning: the saved tokens of %s stay invalid, because they may have been revoked here; "+
			"if they were not, run `rsqld user remove NAME` and restore again\n", repl.SomeNames(revoked))
	}
	if refused != nil {
		return fmt.Errorf("%w: %s; give them new ones with `rsqld user token`", errOtherRights, repl.SomeNames(refused))
	}
	return nil
}
