package db

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A program contains the newest execution version and earlier ones (engine.Versions). While the nodes are replaced one
// by one, all of them execute entries with the previous version. When all members contain the next version, the leader
// proposes SetExecution. With the setting cluster.upgrade=manual, an administrator does this (rsqld upgrade).

// upgradeInterval is the interval at which the leader checks whether all members contain the next version.
const upgradeInterval = time.Second / 2

// watchUpgrade changes the execution version when all members are ready, until the node closes.
func (n *Node) watchUpgrade(ctx context.Context) {
	logged := ""
	for task.Sleep(ctx, transport.UntilNext(upgradeInterval)) {
		applied := n.replica.Applied()
		next, exists := n.versions.Number(n.engine.Execution() + 1)
		if !exists {
			_ = n.replica.WaitApplied(ctx, applied+1) // after an error, sleep ends the loop
		}
		if !exists || n.engine.ManualUpgrade() || n.replica.Status().Role != raft.Leader || len(n.lackingVersion(next)) > 0 {
			continue
		}
		_, term, _ := n.replica.Leader()
		if failed := n.setExecution(ctx, term, next); failed != nil && failed.Error() != logged && ctx.Err() == nil {
			logged = failed.Error()
			n.log.Info("could not change the execution version yet", "version", next.Number, "err", failed)
		}
	}
}

// executionInUse returns the execution version that the cluster uses, with this node's fingerprint.
func (n *Node) executionInUse() *sqlpb.Execution {
	inUse, _ := n.versions.Number(n.engine.Execution()) // the leader contains it
	return inUse.Execution()
}

// lackingVersion returns the members that are not connected or cannot execute a version as this node does.
func (n *Node) lackingVersion(v engine.Version) []string {
	want := v.Execution()
	return n.membersWithout(func(x *sqlpb.Execution) bool { return proto.Equal(x, want) })
}

// membersWithout returns the members whose programs contain no execution version for which has returns true.
func (n *Node) membersWithout(has func(*sqlpb.Execution) bool) (names []string) {
	for _, m := range n.cluster.Members() {
		executions := n.versions.Executions()
		if m.ID != n.self.Node {
			executions = n.endpoint.Executions(m.ID)
		}
		if !slices.ContainsFunc(executions, has) {
			names = append(names, fmt.Sprintf("node %d", m.ID))
		}
	}
	return names
}

// upgradeText describes an upgrade that is not finished, or returns "". It is also correct on a node whose program does not
// contain the next version.
func (n *Node) upgradeText() string {
	next := n.engine.Execution() + 1
	without := n.membersWithout(func(x *sqlpb.Execution) bool { return x.Version == next })
	all := len(n.cluster.Members())
	switch {
	case next == 1 || len(without) == all:
		return ""
	case len(without) > 0:
		return fmt.Sprintf("upgrade: %d of %d nodes contain execution version %d; missing: %s", all-len(without), all, next, strings.Join(without, ", "))
	}
	return fmt.Sprintf("upgrade: %d of %d nodes contain execution version %d; `rsqld upgrade` changes to it", all, all, next)
}

// programVersion returns the version of a member's program. During an upgrade it includes the newest execution version that
// the program contains.
func (n *Node) programVersion(id raft.ID, version any) any {
	executions := n.versions.Executions()
	if id != n.self.Node {
		executions = n.endpoint.Executions(id)
	}
	if len(executions) == 0 || n.upgradeText() == "" {
		return version
	}
	return fmt.Sprintf("%v+%d", version, executions[len(executions)-1].Version)
}

// upgrade implements the verb that changes to the next execution version, or with the argument "back" to the previous one.
func (s *session) upgrade(ctx context.Context, term raft.Term, args []string) (*table, *fault.Error) {
	n := s.node
	inUse := n.engine.Execution()
	back := len(args) == 1 && args[0] == "back"
	if len(args) == 1 && !back {
		return nil, fault.Protocol("%.64q is not an argument of upgrade: use back or none", args[0])
	}
	target := inUse + 1
	if back {
		target = inUse - 1
	}
	v, exists := n.versions.Number(target)
	var lacking []string
	if exists {
		lacking = n.lackingVersion(v)
	} else { // the leader may be the last node with the old program
		lacking = n.membersWithout(func(x *sqlpb.Execution) bool { return x.Version == target })
	}
	switch {
	case exists:
	case back:
		return nil, fault.Protocol("this program does not contain execution version %d: only a released program contains versions with an earlier SQLite", target)
	case len(lacking) == len(n.cluster.Members()):
		return nil, fault.Protocol("execution version %d is in use, and this program contains no newer one: install a newer rsqld on all nodes", inUse)
	}
	if len(lacking) > 0 {
		return nil, fault.Protocol("not all nodes are connected and contain execution version %d: start the new program on %s", target, strings.Join(lacking, ", "))
	}
	if failed := n.setExecution(ctx, term, v); failed != nil {
		return nil, failed
	}
	return &table{columns: []string{"execution", "sqlite"}, rows: [][]any{{int64(v.Number), v.Library.Version}}}, nil
}

// setExecution proposes another execution version after the end of the open transaction. Before a change to an earlier
// version it checks that this version can read the schema.
func (n *Node) setExecution(ctx context.Context, term raft.Term, v engine.Version) *fault.Error {
	ctx, cancel := n.cluster.Bounded(ctx)
	defer cancel()
	release, failed := n.quiesce(ctx)
	if failed != nil {
		return failed
	}
	defer release()
	if v.Number < n.engine.Execution() {
		if err := n.engine.CheckSchema(ctx, v); err != nil {
			return fault.Protocol("%v; change or drop it first", err)
		}
	}
	_, failed = fault.Succeeded(n.submit(ctx, term, &commandpb.Command{Body: &commandpb.Command_SetExecution{
		SetExecution: &commandpb.SetExecution{Execution: v.Execution()}}}, 0, 0))
	return failed
}
