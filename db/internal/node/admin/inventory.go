package admin

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/node/trust"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
)

// These verbs save and restore what a cluster has besides its rows. Each may be repeated.

// inventory implements the verb that returns the JSON of a restore.Inventory. With the argument "key", it also returns
// a restore key unless the cluster makes none.
func (c *caller) inventory(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	var key []byte
	if len(args) > 0 {
		if args[0] != "key" {
			return nil, fault.Protocol("%.64q is not an argument of inventory: use key or none", args[0])
		}
		var err error
		if _, key, err = c.admin.trust.RestoreKey(); err != nil && !errors.Is(err, trust.ErrNoRestoreKey) {
			return nil, fault.Busy(err.Error())
		}
	}
	text, err := json.Marshal(restore.TakeInventory(c.admin.engine))
	if err != nil {
		return nil, fault.Protocol("encoding the inventory: %v", err)
	}
	return rows.Encode(control.Inventory{JSON: string(text), RestoreKey: string(key)}), nil
}

// setPredecessors implements the verb whose arguments are the certificates of identity.Endorse.
func (c *caller) setPredecessors(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	change := new(commandpb.SetPredecessors)
	for _, der := range args {
		change.Certificates = append(change.Certificates, []byte(der))
	}
	if err := identity.CheckPredecessors(change.Certificates); err != nil {
		return nil, fault.Protocol("%v", err)
	}
	return &session.Table{}, c.admin.stores.Change(ctx, term, &commandpb.Command{
		Body: &commandpb.Command_SetPredecessors{SetPredecessors: change}})
}

// restoreUser implements the verb that creates a user unless it exists, and adds the tokens that no user has. Its
// arguments are the name and the JSON of a restore.User.
func (c *caller) restoreUser(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	var u restore.User
	err := json.Unmarshal([]byte(args[1]), &u)
	if u.Name = args[0]; err == nil {
		err = u.Check()
	}
	if err != nil {
		return nil, fault.Protocol("%v", err)
	}
	user := &commandpb.User{
		Name: u.Name, Role: storedRole(u.Role), Disabled: u.Disabled, Expires: storedTime(u.Expires), Database: u.Database,
	}
	var changes []*commandpb.SetUser
	switch known, exists := c.admin.engine.Users().Get(u.Name); {
	case !exists:
		changes = append(changes, &commandpb.SetUser{Action: commandpb.SetUser_ACTION_CREATE, User: user})
	case uint32(known.Role) != user.Role, known.Database != user.Database, known.Disabled != user.Disabled,
		known.Expires != user.Expires:
		return nil, fault.Exists("the user %s exists with other rights: remove it first", u.Name)
	}
	for _, t := range u.Tokens {
		hash, _ := hex.DecodeString(t.SHA256) // see Check
		if _, exists := c.admin.engine.Users().Token([32]byte(hash)); exists {
			continue
		}
		token := &commandpb.UserToken{Hash: hash, Label: t.Label, Role: storedRole(t.Role), Expires: storedTime(t.Expires)}
		if len(changes) == 1 && changes[0].Token == nil {
			changes[0].Token = token // so that a restored user is not taken for one whose tokens were revoked
			continue
		}
		changes = append(changes, &commandpb.SetUser{
			Action: commandpb.SetUser_ACTION_TOKEN, User: &commandpb.User{Name: u.Name}, Token: token})
	}
	for _, change := range changes {
		command := &commandpb.Command{Body: &commandpb.Command_SetUser{SetUser: change}}
		if failed := c.admin.stores.Change(ctx, term, command); failed != nil {
			return nil, failed
		}
	}
	return &session.Table{}, nil
}

// storedRole returns the number of a role that was checked. For a token without a role of its own, it returns 0.
func storedRole(name string) uint32 {
	if name == "" {
		return 0
	}
	role, _ := identity.ParseRole(name)
	return uint32(role.Stored())
}

func storedTime(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}
