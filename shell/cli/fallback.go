package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/shell/internal/repl"
	"github.com/rsqld/rsqld/transport/identity"
)

// fallback lets another member answer a command if the node on this machine does not. All copies of a target share it.
type fallback struct {
	// addresses replace that of the local node for the rest of the command. They are empty until it has failed.
	addresses string
}

func (f *fallback) isUsed() bool { return f != nil && f.addresses != "" }

// anyMember returns the target of a command that every member answers alike. Commands that people use to examine one
// node, such as health, scripts and backups, must fail with that node instead.
func anyMember() target { return target{fallback: new(fallback)} }

// dial connects to the cluster and opens a session. The caller must close both.
//
// Other members are asked only after the local node has failed, so a stale list costs nothing while that node runs.
func (e *Environment) dial(ctx context.Context, t target) (cluster, repl.Client, error) {
	t, err := e.resolve(t)
	if err != nil {
		return nil, nil, err
	}
	if t.fallback.isUsed() {
		t.address = t.fallback.addresses
		return e.dialAddress(ctx, t)
	}
	cluster, client, err := e.dialAddress(ctx, t)
	if !t.isImplied || !isDown(err) || ctx.Err() != nil {
		return cluster, client, err
	}
	var others string
	if t.localNode != "" {
		others = strings.Join(otherMembers(t.localNode), ",")
	}
	switch {
	case others == "":
		return nil, nil, fmt.Errorf("%w; to ask another node, use --addr HOST:PORT", err)
	case t.fallback == nil, errors.Is(err, identity.ErrUntrusted): // the user may mean the cluster of that other node
		return nil, nil, fmt.Errorf("%w; to ask another member, use --addr %s", err, others)
	}
	t.address = others
	cluster, client, failure := e.dialAddress(ctx, t)
	if isDown(failure) {
		return nil, nil, fmt.Errorf("%w; no other member answers either (%s); to ask another node, use --addr HOST:PORT",
			err, strings.TrimPrefix(failure.Error(), driver.ErrUnreachable.Error()+": "))
	}
	if failure != nil {
		return nil, nil, failure
	}
	t.fallback.addresses = others
	fmt.Fprintln(e.Stderr, repl.Visible(fmt.Sprintf("note: the local node does not answer; asking %s at %s instead",
		client.NodeName(), client.Address())))
	return cluster, client, nil
}

// isDown reports whether no node has answered. A node that refuses the user is not down.
func isDown(err error) bool {
	return errors.Is(err, driver.ErrUnreachable) && !errors.Is(err, driver.ErrDenied)
}
