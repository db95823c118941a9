package repl

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
)

func connectCommands() []Command {
	const help = "continue at one node and stay there; NODE is a name, an id or HOST[:PORT], and any lets the shell " +
		"move again. This begins a new session"
	return []Command{{".connect", "[NODE|leader|any]", help, 0, 1, dotConnect}}
}

func dotConnect(ctx context.Context, s *Shell, args []string) error {
	switch {
	case len(args) == 0:
		fmt.Fprintf(s.Out(), "%s at %s\n", s.nodeOf(s.Client), s.Client.Address())
		return nil
	case s.Connect == nil:
		return errors.New("this shell cannot open another session")
	case s.Client.Transaction() != driver.TxNone:
		return errors.New("a transaction cannot move to another node: end it with COMMIT or ROLLBACK first")
	}
	address, err := s.addressOf(ctx, args[0])
	if err != nil {
		return err
	}
	client, err := s.Connect(ctx, s.namedDatabase(""), address)
	if err != nil {
		return fmt.Errorf("the shell stays at %s: %w", s.nodeName, err)
	}
	s.node, s.nodeName, s.isPinned = client.Node(), nodeName(client), address != ""
	switch {
	case s.typed && s.isPinned:
		fmt.Fprintf(s.Stderr, "-- the shell stays at %s until .connect any\n", s.nodeOf(client))
	case s.typed:
		fmt.Fprintf(s.Stderr, "-- the shell is at %s, and moves if that node fails\n", s.nodeOf(client))
	}
	if err := s.replaceClient(client); err != nil {
		return err
	}
	s.warnIfBehind(ctx)
	return nil
}

// catchUpTime is how long .connect lets a node apply what the shell has seen. A healthy follower lags a little too.
const catchUpTime = time.Second

// warnIfBehind explains in advance why reads at the chosen node will wait.
func (s *Shell) warnIfBehind(ctx context.Context) {
	if !s.isPinned || s.level == "local" {
		return
	}
	limited, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	switch err := s.query(limited, "session", nil, "SELECT 1 FROM sqlite_schema LIMIT 1"); {
	case err == nil || ctx.Err() != nil:
	case errors.Is(err, driver.ErrStale) || errors.Is(err, driver.ErrCancelled):
		s.warnf("%s has not confirmed that it has all that the shell has seen, so reads may wait and fail: "+
			"read older data with .level local, or leave with .connect any", s.nodeName)
	default:
		s.warnf("a read at %s has failed: %v", s.nodeName, err)
	}
}

// wayOut returns the hint for an error of the chosen node that another node might not have, or "".
func (s *Shell) wayOut(err error) string {
	causes := []error{
		driver.ErrUnreachable, driver.ErrNoQuorum, driver.ErrStale, driver.ErrShuttingDown, driver.ErrOutcomeUnknown,
	}
	if !s.isPinned || !slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) }) {
		return ""
	}
	return fmt.Sprintf("the shell stays at %s until .connect any", s.nodeName)
}

// addressOf returns the address for an argument of .connect, which is empty for any node. It asks the cluster last,
// because the user may want to leave a node that does not answer.
func (s *Shell) addressOf(ctx context.Context, node string) (string, error) {
	if node == "any" {
		return "", nil
	}
	matches := func(id uint64, name string) bool { return node == name || node == strconv.FormatUint(id, 10) }
	members := s.members()
	if i := slices.IndexFunc(members, func(m driver.Member) bool { return matches(m.ID, m.Name) }); i >= 0 {
		return members[i].Address, nil
	}
	if _, _, err := net.SplitHostPort(node); err == nil {
		return node, nil
	}
	// Any other single word is more likely a misspelled node than a host.
	isHost := func(m driver.Member) bool { return strings.HasPrefix(m.Address, node+":") }
	if node == "localhost" || strings.ContainsAny(node, ".:") || slices.ContainsFunc(members, isHost) {
		return net.JoinHostPort(strings.Trim(node, "[]"), driver.DefaultPort), nil
	}
	nodes, err := control.New(s.Client.Control).Nodes(ctx)
	if err != nil {
		return "", fmt.Errorf("looking for the node %q: %w", node, err)
	}
	var names []string
	for _, n := range nodes {
		if matches(n.ID, n.Name) || node == "leader" && n.Role == node {
			return n.Address, nil
		}
		names = append(names, n.Name)
	}
	return "", fmt.Errorf("%s knows no node %q: use HOST:PORT, any, or one of %s", s.nodeName, node, SomeNames(names))
}

func (s *Shell) members() []driver.Member {
	if s.Members == nil {
		return nil
	}
	return s.Members()
}

// replaceClient continues with another session, and closes the current one.
func (s *Shell) replaceClient(client Client) error {
	old := s.Client
	s.Client, s.schema, s.total, s.unknown = client, schema{stale: true}, 0, false
	return old.Close()
}
