package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

// An address on the command line keeps the user and the database of a DSN in RSQLD_ADDR. But a script may also mean to
// replace the whole variable, and expect the database default. Where the wrong choice would destroy rows, the command
// must therefore name its database.

// inheritance says what a command may do with a database that only a replaced RSQLD_ADDR selects.
type inheritance int

const (
	notInherited inheritance = iota
	noRestores               // the command line has HOST:PORT
	noWrites                 // it has a whole DSN
)

// inherit adds the user and the database of a replaced DSN to the variables, unless these contradict it.
func inherit(replaced string, line, variables choices) inheritance {
	all := maps.Clone(variables)
	all["addr"] = replaced
	if len(all.users(variableName)) > 1 || all.checkDatabase(variableName) != nil {
		return notInherited
	}
	dsn, isDecisive := all.dsn(), false
	for name, value := range (choices{"token": dsn.Token, "cred": dsn.Credential, "database": dsn.Database}) {
		if value != "" && value != variables[name] {
			variables[name], isDecisive = value, true
		}
	}
	switch {
	case !isDecisive, line.has("database"), line.dsn().Database != "", all["database"] != "":
		return notInherited
	case strings.HasPrefix(line["addr"], "rsqld://"):
		return noWrites
	}
	return noRestores
}

// dropInherited is for commands about all databases, which exclude only one that the user has selected for them.
func (t *target) dropInherited() {
	if t.inherited != notInherited {
		t.database, t.inherited = "", notInherited
	}
}

// guard restricts a session whose database is inherited. For a restore, it fails at once and closes the session.
func (t target) guard(ctx context.Context, client repl.Client) (repl.Client, error) {
	session, is := client.(repl.Session)
	if !is || t.inherited == notInherited || session.Database() == "" || session.Database() == driver.DefaultDatabase {
		return client, nil
	}
	me, err := control.New(session.Control).WhoAmI(ctx)
	if err != nil {
		return nil, errors.Join(err, client.Close())
	}
	if me.Database != "" { // the user has no other database
		return client, nil
	}
	guarded := inheritedSession{session, t.inherited}
	if t.restores {
		return nil, errors.Join(asUsage(guarded.refusal()), client.Close())
	}
	return guarded, nil
}

// inheritedSession is a session in an inherited database.
type inheritedSession struct {
	repl.Session
	inherited inheritance
}

func (s inheritedSession) refusal() error {
	return fmt.Errorf("only RSQLD_ADDR selects the database %s, but the command line has another address: "+
		"to change a database, add --database %[1]s or --database default", s.Database())
}

// Execute implements repl.Client. Only the node knows whether a statement writes.
func (s inheritedSession) Execute(ctx context.Context, request driver.Request) (repl.Results, error) {
	if s.inherited != noWrites || request.ReadOnly {
		return s.Session.Execute(ctx, request)
	}
	const sqliteReadOnly = 8
	request.ReadOnly = true
	results, err := s.Session.Execute(ctx, request)
	if refused, is := errors.AsType[*driver.Error](err); is && refused.Code == sqliteReadOnly {
		err = fmt.Errorf("%w (%w)", s.refusal(), err)
	}
	return results, err
}

// Control implements repl.Client. Each restore begins with an upload.
func (s inheritedSession) Control(ctx context.Context, verb string, args ...string) (repl.Results, error) {
	if verb == "upload" {
		return nil, s.refusal()
	}
	return s.Session.Control(ctx, verb, args...)
}
