package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/shell/internal/repl"
	"github.com/rsqld/rsqld/testcluster"
)

// Limits of the wait for a reaction of the cluster: at least narrationTimeout, and narrationElections election timeouts
// if the nodes are distant.
const (
	narrationTimeout   = 3 * time.Second
	narrationElections = 6
	narrationPause     = 10 * time.Millisecond
)

// narrator executes .demo commands and describes the reaction of the cluster in one or two lines. It compares the state of the
// nodes before and after a command. It does not wait for a reaction if its output is discarded.
type narrator struct {
	cluster demoCluster
	out     io.Writer
	width   int // of the terminal in columns; 0: no limit
	// onPage reports that the reader uses the web console, which does not have the commands of the shell.
	onPage bool
}

// run executes a .demo command and describes the reaction of the cluster.
func (n *narrator) run(ctx context.Context, args []string) error {
	c := n.cluster
	if len(args) == 2 && args[0] == "add" && args[1] == "learner" {
		args = args[1:]
	}
	verbs := map[string]struct {
		min, max int
		run      func() error
	}{
		"kill":      {1, 1, func() error { return withNode(c, args[1], func(i int) error { return n.kill(ctx, i) }) }},
		"restart":   {1, 1, func() error { return withNode(c, args[1], func(i int) error { return n.restart(ctx, i) }) }},
		"partition": {2, maxDemoNodes, func() error { return n.partition(ctx, args[1:]) }},
		"heal":      {0, 0, func() error { return n.heal(ctx) }},
		"slow":      {2, 2, func() error { return n.slow(ctx, args[1], args[2]) }},
		"add":       {0, 0, func() error { return n.add(ctx, false) }},
		"learner":   {0, 0, func() error { return n.add(ctx, true) }},
	}
	verb, known := verbs[args[0]]
	if !known {
		names := []string{"kill", "restart", "partition", "heal", "slow", "add", "learner"}
		if near := sqltext.Nearest(args[0], names); near != "" {
			return fmt.Errorf("unknown .demo %q; did you mean %s?", args[0], near)
		}
		return fmt.Errorf("unknown .demo %q; there are %s", args[0], strings.Join(names, ", "))
	}
	if n := len(args) - 1; n < verb.min || n > verb.max {
		return errors.New("usage: .demo " + demoUsage)
	}
	return verb.run()
}

func (n *narrator) silent() bool { return n.out == io.Discard }

func (n *narrator) say(format string, args ...any) {
	fmt.Fprintln(n.out, repl.Wrap("-- "+fmt.Sprintf(format, args...), n.width))
}

// leader returns the node that leads in the newest term, or zero.
func (n *narrator) leader() (leader int, state testcluster.State) {
	for i := 1; i <= n.cluster.Size(); i++ {
		if s := n.cluster.State(i); s.Role == "leader" && s.Term >= state.Term {
			leader, state = i, s
		}
	}
	return leader, state
}

// electionTimeout returns the longest election timeout of the running nodes.
func (n *narrator) electionTimeout() (longest time.Duration) {
	for i := 1; i <= n.cluster.Size(); i++ {
		longest = max(longest, n.cluster.State(i).ElectionTimeout)
	}
	return longest
}

// await waits until a condition is true, and returns how long that took. It returns ok=false if that takes too long.
func (n *narrator) await(ctx context.Context, there func() bool) (took time.Duration, ok bool) {
	begun := time.Now()
	for !n.silent() {
		if there() {
			return time.Since(begun).Round(time.Millisecond), true
		}
		if time.Since(begun) > max(narrationTimeout, narrationElections*n.electionTimeout()) {
			break
		}
		select {
		case <-time.After(narrationPause):
		case <-ctx.Done():
			return 0, false
		}
	}
	return 0, false
}

// votes returns how many of the nodes run and have a vote.
func (n *narrator) votes(nodes ...int) (votes int) {
	for _, i := range nodes {
		if role := n.cluster.State(i).Role; role != "" && role != "learner" {
			votes++
		}
	}
	return votes
}

// all returns the numbers of all nodes.
func (n *narrator) all() (nodes []int) {
	for i := 1; i <= n.cluster.Size(); i++ {
		nodes = append(nodes, i)
	}
	return nodes
}

func (n *narrator) kill(ctx context.Context, i int) error {
	before, term := n.leader()
	state := n.cluster.State(i)
	begun := time.Now()
	if err := n.cluster.Kill(i); err != nil {
		return err
	}
	switch {
	case !slices.ContainsFunc(n.all(), func(other int) bool { return n.cluster.State(other).Role != "" }):
		n.say("n%d is dead. No node runs, so nothing is read or written. The data remain on the disks.", i)
		return nil
	case before != i && state.Role == "learner":
		n.say("n%d was a learner and is dead. It had no vote, so the cluster works as before.", i)
	case before == 0:
		n.say("n%d is dead. There was no leader.", i)
	case n.votes(n.all()...) <= term.Voters/2:
		n.say("n%d is dead. %d of %d voters run, and a majority is %d.", i, n.votes(n.all()...), term.Voters, term.Voters/2+1)
		n.noLeader()
		return nil
	case before != i:
		n.say("n%d was a follower and is dead. n%d remains the leader and keeps the log for it. A write needs %d of %d voters.",
			i, before, term.Voters/2+1, term.Voters)
	default:
		timeout := n.electionTimeout().Milliseconds()
		n.say("n%d was the leader and is dead. The others receive no heartbeats. "+
			"The first one whose election timeout ends, after %d to %d ms, requests votes.", i, timeout, 2*timeout)
	}
	n.succession(ctx, begun, before, term)
	return nil
}

// succession reports a new leader, or that no node can lead. begun is the time when the old one was lost.
func (n *narrator) succession(ctx context.Context, begun time.Time, before int, old testcluster.State) {
	_, elected := n.await(ctx, func() bool {
		leader, state := n.leader()
		return leader != 0 && (leader == before && state.Role == "leader" || state.Term > old.Term)
	})
	leader, state := n.leader()
	switch {
	case elected && leader != before:
		n.say("n%d has the votes of a majority and is the leader of term %d after %v. "+
			"Unanswered writes are retried under the same numbers, so each one is executed once.",
			leader, state.Term, time.Since(begun).Round(time.Millisecond))
	case !elected:
		n.noLeader()
	}
}

func (n *narrator) noLeader() {
	level := ".level"
	if n.onPage {
		level = "level"
	}
	n.say("there is no leader without a majority of the voters. Writes are refused after %d ms. "+
		"Reads at %s local work.",
		(db.DefaultNoLeaderWait * n.electionTimeout() / replica.DefaultElectionTimeout).Milliseconds(), level)
}

func (n *narrator) restart(ctx context.Context, i int) error {
	_, before := n.leader()
	if err := n.cluster.Restart(ctx, i); err != nil {
		return err
	}
	_, caughtUp := n.await(ctx, func() bool {
		leader, state := n.leader()
		return leader != 0 && n.cluster.State(i).Applied >= state.Last
	})
	leader, state := n.leader()
	switch {
	case !caughtUp:
		n.say("n%d runs again with its log, term and vote. There is no majority yet.", i)
	case state.Term != before.Term:
		n.say("n%d runs again with its log, term and vote. "+
			"There is a majority again, and n%d is the leader of term %d.", i, leader, state.Term)
	default:
		n.say("n%d runs again with its log, term and vote. "+
			"The leader n%d has sent the missing entries, and all nodes have entry %d.", i, leader, state.Last)
	}
	return nil
}

func (n *narrator) partition(ctx context.Context, texts []string) error {
	groups, err := demoGroups(n.cluster, texts)
	if err != nil {
		return err
	}
	before, term := n.leader()
	begun := time.Now()
	if err := n.cluster.Partition(groups...); err != nil {
		return err
	}
	n.say("the network is partitioned: %s. Only the side with a majority of the %d voters can commit entries. "+
		"A leader on another side steps down.",
		strings.Join(texts, " | "), term.Voters)
	if !n.onPage {
		defer n.suggestMinority(ctx, groups, term.Voters)
	}
	for _, group := range groups {
		for _, i := range group {
			if i == before && n.votes(group...) > term.Voters/2 {
				n.say("n%d remains the leader, because it is on the side of the majority.", before)
				return nil
			}
		}
	}
	n.succession(ctx, begun, 0, term)
	return nil
}

// suggestMinority tells how to reach a side without a majority, which the shell would leave by itself.
func (n *narrator) suggestMinority(ctx context.Context, groups [][]int, voters int) {
	for _, group := range groups {
		running := slices.IndexFunc(group, func(i int) bool { return n.cluster.State(i).Role != "" })
		if running >= 0 && n.votes(group...) <= voters/2 {
			leads := func(i int) bool { return n.cluster.State(i).Role == "leader" }
			n.await(ctx, func() bool { return !slices.ContainsFunc(group, leads) }) // it would still accept a write
			n.say("to see a minority refuse writes, stay there with .connect n%d.", group[running])
			return
		}
	}
}

func (n *narrator) heal(ctx context.Context) error {
	n.cluster.Heal()
	took, equal := n.await(ctx, func() bool {
		leader, state := n.leader()
		for i := 1; leader != 0 && i <= n.cluster.Size(); i++ {
			if s := n.cluster.State(i); s.Role != "" && (s.Term != state.Term || s.Applied < state.Last) {
				return false
			}
		}
		return leader != 0
	})
	leader, state := n.leader()
	if !equal {
		n.say("the network has no partition and no delays.")
		return nil
	}
	n.say("the network has no partition and no delays. After %v all running nodes follow n%d in term %d and have "+
		"entry %d. Any entries that a minority could not commit are removed.",
		took, leader, state.Term, state.Last)
	return nil
}

func (n *narrator) slow(ctx context.Context, text, duration string) error {
	delay, err := time.ParseDuration(duration)
	if err != nil || delay < 0 {
		return fmt.Errorf("%q is no duration: write 200ms, or 0s for none", duration)
	}
	return withNode(n.cluster, text, func(i int) error {
		if err := n.cluster.Slow(i, delay); err != nil {
			return err
		}
		switch leader, state := n.leader(); {
		case delay == 0:
			n.say("n%d sends without delay.", i)
		case leader == i && state.Voters > 2 && delay > n.electionTimeout():
			n.say("n%d is the leader, and its messages are delayed by %v, longer than the election timeout. The others elect a leader.", i, delay)
			n.succession(ctx, time.Now(), 0, state)
		case leader == i:
			n.say("n%d is the leader, and its messages are delayed by %v. So is each write. Heartbeats are late but regular.", i, delay)
		case n.votes(n.all()...) == state.Voters/2+1 && n.votes(i) == 1:
			n.say("the messages of n%d are delayed by %v. So is each write, because a majority needs all %d voters that run.",
				i, delay, state.Voters/2+1)
		default:
			n.say("the messages of n%d are delayed by %v. A write waits for the fastest %d of %d voters, and not for n%d.",
				i, delay, state.Voters/2+1, state.Voters, i)
		}
		return nil
	})
}

func (n *narrator) add(ctx context.Context, learner bool) error {
	if n.cluster.Size() >= maxDemoNodes {
		return fmt.Errorf("a demo has %d nodes at most", maxDemoNodes)
	}
	_, before := n.leader()
	i, err := n.cluster.Add(ctx, learner)
	if err != nil {
		return err
	}
	if learner {
		n.say("n%d joined as a learner. It receives the log and answers reads, but has no vote, "+
			"and no write waits for it. .promote n%d makes it a voter.", i, i)
		return nil
	}
	n.say("n%d joined as a learner. It receives the log and has no vote yet.", i)
	took, votes := n.await(ctx, func() bool {
		_, state := n.leader()
		return state.Voters > before.Voters
	})
	if votes {
		voters := before.Voters + 1
		n.say("n%d caught up after %v and became a voter. During the change, a joint configuration required the majorities "+
			"of the old and the new voters. A write needs %d of %d voters.",
			i, took, voters/2+1, voters)
	}
	return nil
}
