package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
)

// userOptions are the options of the verb user.
type userOptions struct {
	role        identity.Role // 0: not specified
	ttl         time.Duration // 0: not specified; negative: unlimited
	label       string
	database    *string
	certificate bool
	disabled    *bool
}

// parseUserOptions parses arguments of the form key=value.
func parseUserOptions(args []string) (o userOptions, failed *fault.Error) {
	for _, arg := range args {
		key, value, _ := strings.Cut(arg, "=")
		var err error
		switch key {
		case "role":
			o.role, err = identity.ParseRole(value)
		case "ttl":
			if value == "never" {
				o.ttl = -1
			} else {
				o.ttl, err = parseLifetime(value)
			}
		case "label":
			o.label = value
		case "database":
			o.database, err = &value, engine.CheckDatabaseName(value)
		case "credential":
			if o.certificate = value == "certificate"; !o.certificate && value != "token" {
				err = fmt.Errorf("the option credential is certificate or token, not %.64q", value)
			}
		case "disabled":
			disabled := value == "true"
			if o.disabled = &disabled; !disabled && value != "false" {
				err = fmt.Errorf("the option disabled is true or false, not %.64q", value)
			}
		default:
			err = fmt.Errorf("there is no option %.64q of a user", key)
		}
		if err != nil {
			return o, fault.Protocol("%v", err)
		}
	}
	return o, nil
}

// expires returns the expiration time of something created at the time made, in Unix nanoseconds, or 0 if it is
// unlimited.
func (o userOptions) expires(made int64) int64 {
	if o.ttl <= 0 {
		return 0
	}
	return made + int64(o.ttl)
}

// user implements the verb that manages users. Its arguments are an action (list, add, set, token, revoke or remove), a
// name and options.
func (c *caller) user(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	if args[0] == "list" {
		return c.listUsers(), nil
	}
	if len(args) < 2 {
		return nil, fault.Protocol("user %.64s requires the name of a user", args[0])
	}
	name := args[1]
	if err := identity.CheckName(name); err != nil {
		return nil, fault.Protocol("%v", err)
	}
	o, failed := parseUserOptions(args[2:])
	if failed != nil {
		return nil, failed
	}
	if o.database != nil && args[0] != "add" {
		return nil, fault.Protocol("the database of a user cannot be changed: remove %s, and add the user again", name)
	}
	change := &commandpb.SetUser{User: &commandpb.User{Name: name}}
	switch args[0] {
	case "add":
		if o.role == 0 {
			o.role = identity.RoleWrite
		}
		if o.database != nil {
			if _, failed := c.admin.sessions.Find(ctx, *o.database); failed != nil {
				return nil, failed
			}
			change.User.Database = *o.database
		}
		change.Action, change.User.Role = commandpb.SetUser_ACTION_CREATE, uint32(o.role)
		return c.issueCredential(ctx, term, change, o)
	case "token":
		change.Action = commandpb.SetUser_ACTION_TOKEN
		return c.issueCredential(ctx, term, change, o)
	case "set":
		return c.changeUser(ctx, term, change, o)
	case "revoke":
		change.Action = commandpb.SetUser_ACTION_REVOKE
	case "remove":
		change.Action = commandpb.SetUser_ACTION_REMOVE
	default:
		return nil, fault.Protocol("%.64q is not an action of user: use list, add, set, token, revoke or remove", args[0])
	}
	_, failed = c.proposeUser(ctx, term, change)
	return &session.Table{}, failed
}

func (c *caller) proposeUser(ctx context.Context, term raft.Term, change *commandpb.SetUser) (*engine.Result, *fault.Error) {
	// Whoever has the files of a voter remains an administrator without a user.
	if endsAdministration(change) && c.session.Account.Fixed == 0 {
		c.admin.changingUsers.Lock()
		defer c.admin.changingUsers.Unlock()
		if name := change.User.Name; slices.Equal(c.admin.administrators(), []string{name}) {
			return nil, fault.Protocol("%s is the last administrator of the whole cluster: first add another one with `rsqld user add NAME --role admin`", name)
		}
	}
	return fault.Succeeded(c.admin.stores.Propose(ctx, term, &commandpb.Command{Body: &commandpb.Command_SetUser{SetUser: change}}))
}

// endsAdministration reports whether an existing user is no administrator after a change.
func endsAdministration(change *commandpb.SetUser) bool {
	return change.Action == commandpb.SetUser_ACTION_REMOVE ||
		change.Action == commandpb.SetUser_ACTION_CHANGE && (change.User.Disabled || change.User.Role < engine.RoleAdmin)
}

// administrators returns the names of the unbound users who have the role admin now.
func (ad *Admin) administrators() (names []string) {
	now := ad.clock.Now().UnixNano()
	for _, u := range ad.engine.Users().All() {
		if u.Role == engine.RoleAdmin && u.Database == "" && !u.Disabled && (u.Expires == 0 || now < u.Expires) {
			names = append(names, u.Name)
		}
	}
	return names
}

// issueCredential creates a credential for a user: a token or a certificate. The cluster does not store it, so the
// result is the only copy.
func (c *caller) issueCredential(ctx context.Context, term raft.Term, change *commandpb.SetUser, o userOptions) (*session.Table, *fault.Error) {
	made, failed := c.admin.clock.Stamp()
	if failed != nil {
		return nil, failed
	}
	if o.certificate {
		if _, err := c.admin.trust.NewestSigner(); err != nil {
			return nil, fault.Busy(err.Error())
		}
		change.User.Expires, change.Certificate = o.expires(made), true
		result, failed := c.proposeUser(ctx, term, change)
		if failed != nil {
			return nil, failed
		}
		authority, err := c.admin.trust.NewestSigner()
		if err != nil {
			return nil, fault.OutcomeUnknown(fmt.Errorf("the user exists, but the certificate cannot be signed: %w", err))
		}
		credential, err := authority.NewUserCredential(change.User.Name, result.Index)
		if err != nil {
			return nil, fault.OutcomeUnknown(fmt.Errorf("the user exists, but signing the certificate failed: %w", err))
		}
		c.admin.settleAuthorities(ctx)
		return &session.Table{Columns: []string{"certificate"}, Rows: [][]any{{string(credential.PEM())}}}, nil
	}
	known, err := c.admin.trust.Authorities()
	if err != nil {
		return nil, fault.Busy(err.Error())
	}
	token, err := identity.NewUserToken(change.User.Name, known.Trusted[0])
	if err != nil {
		return nil, fault.Protocol("%v", err)
	}
	hash := identity.UserTokenHash(token.Secret())
	change.Token = &commandpb.UserToken{Hash: hash[:], Label: o.label, Expires: o.expires(made)}
	if change.Action == commandpb.SetUser_ACTION_TOKEN {
		change.Token.Role = uint32(o.role)
	}
	if _, failed := c.proposeUser(ctx, term, change); failed != nil {
		return nil, failed
	}
	// The authority may have been replaced in the meantime. The token must contain the newest authority as of the
	// token's entry.
	if known, err = c.admin.trust.Authorities(); err != nil {
		return nil, fault.OutcomeUnknown(fmt.Errorf("the user exists, but the token cannot be created: %w", err))
	}
	token.Pin(known.Trusted[0])
	c.admin.settleAuthorities(ctx)
	return &session.Table{Columns: []string{"token"}, Rows: [][]any{{token.String()}}}, nil
}

// changeUser changes the properties that are specified in the options.
func (c *caller) changeUser(ctx context.Context, term raft.Term, change *commandpb.SetUser, o userOptions) (*session.Table, *fault.Error) {
	user, known := c.admin.engine.Users().Get(change.User.Name)
	if !known {
		return nil, fault.Protocol("user %q: %v", change.User.Name, engine.ErrUserUnknown)
	}
	made, failed := c.admin.clock.Stamp()
	if failed != nil {
		return nil, failed
	}
	change.Action = commandpb.SetUser_ACTION_CHANGE
	change.User.Role, change.User.Disabled, change.User.Expires = uint32(user.Role), user.Disabled, user.Expires
	if o.role != 0 {
		change.User.Role = uint32(o.role)
	}
	if o.disabled != nil {
		change.User.Disabled = *o.disabled
	}
	if o.ttl != 0 {
		change.User.Expires = o.expires(made)
	}
	_, failed = c.proposeUser(ctx, term, change)
	return &session.Table{}, failed
}

// listUsers returns a row for each user. During a rotation of the authority, the column old_authority contains the
// user's credentials that depend on the old one.
func (c *caller) listUsers() *session.Table {
	t := &session.Table{Columns: []string{"name", "role", "state", "expires", "tokens", "old_authority", "database"}}
	now := c.admin.clock.Now()
	var old map[string][]string
	if list := c.admin.engine.Authorities(); len(list) > 1 {
		old = c.admin.engine.Users().IssuedBefore(list[0].Entry, now.UnixNano())
	}
	for _, u := range c.admin.engine.Users().All() {
		state, expires := "enabled", any(nil)
		if u.Expires != 0 {
			end := time.Unix(0, u.Expires)
			if expires = end.UTC().Format(time.RFC3339); !now.Before(end) {
				state = "expired"
			}
		}
		if u.Disabled {
			state = "disabled"
		}
		t.Rows = append(t.Rows, []any{u.Name, identity.Role(u.Role).String(), state, expires, int64(u.Tokens),
			orNull(strings.Join(old[u.Name], ", ")), orNull(u.Database)})
	}
	return t
}
