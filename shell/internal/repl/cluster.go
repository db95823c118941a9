package repl

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport"
)

func clusterCommands() []Command {
	return []Command{
		{".nodes", "", "list the members of the cluster", 0, 0, dotControl("nodes", "voter", "free", "version", "term", "applied", "rtt")},
		{".leader", "", "show the leader", 0, 0, dotControl("leader")},
		{".status", "", "show the state of this node and the settings of the cluster", 0, 0, dotControl("status")},
		{".time", "[now]", "compare the cluster's time with the clocks of the nodes; now sets it to the leader's", 0, 1, dotTime},
		{".promote", "ID|NAME", "make a learner a voter", 1, 1, dotControl("promote")},
		{".demote", "ID|NAME", "make a voter a permanent learner", 1, 1, dotControl("demote")},
		{".replace", "OLD NEW", "remove a voter and promote a learner in its place, in one step", 2, 2, dotCopyable("replace")},
		{".remove", "ID|NAME", "remove a member permanently", 1, 1, dotCopyable("remove")},
		{".transfer", "[ID|NAME]", "transfer the leadership to a member, or to the most suitable one", 0, 1, dotControl("transfer")},
		{".token", "[list | revoke ID]", "print a token for a node that joins; list shows all join tokens, and revoke deletes one", 0, 4, dotToken},
		{".user", "ACTION [NAME] [OPTION=VALUE …]",
			"list, add, set, token, tokens, revoke or remove a user; the options are role, database, ttl, label, id and disabled", 1, 12, dotUser},
		{".ca", "rotate [--finish [--force]]", "replace the key that signs all certificates; --finish ends the trust in the old one", 1, 3, dotCA},
		{".set", "NAME=VALUE …", "change settings of the cluster; an empty value is the default", 1, 64, dotSet},
		{".sessions", "", "list the sessions of the cluster; what they execute, what they wait for, and who blocks them", 0, 0,
			dotControl("sessions",
				"level", "address", "blocker_statement", "database", "age", "node", "client", "progress")},
		{".top", topUsage, "list the statements that took the most time; --plans shows their query plans", 0, 3, dotTop},
		{".cancel", "SESSION", "end the statement or the transaction of a session", 1, 1, dotControl("cancel")},
		{".upgrade", "[back]", "make all nodes execute writes with the next version; back: the previous one", 0, 1, dotControl("upgrade")},
		{".verify", "", "run a consistency check: compare the databases on all nodes", 0, 0, dotVerify},
		{".level", "[LEVEL]", "show or set the consistency level of reads; local, session, linearizable or strong", 0, 1, dotLevel},
	}
}

// dotControl returns a command that prints the cluster's answer. A table that does not fit the terminal lacks the optional
// columns; .records on shows all of them.
func dotControl(verb string, optional ...string) func(context.Context, *Shell, []string) error {
	return func(ctx context.Context, s *Shell, args []string) error {
		s.optional = optional
		defer func() { s.optional = nil }()
		return s.control(ctx, verb, args...)
	}
}

// dotCopyable returns a command that prints the text of the cluster's answer, if there is any.
func dotCopyable(verb string) func(context.Context, *Shell, []string) error {
	return func(ctx context.Context, s *Shell, args []string) error { return s.copyable(ctx, verb, args) }
}

// dotSet warns of a setting of the whole cluster if the user has selected a database, and may expect that only this one
// changes.
func dotSet(ctx context.Context, s *Shell, args []string) error {
	for _, arg := range args {
		name, _, _ := strings.Cut(arg, "=")
		namesDatabase := slices.ContainsFunc(db.SettingsOf(""), func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		if s.Selected && s.database() != driver.DefaultDatabase && !namesDatabase {
			s.warnf("%s applies to the whole cluster; the settings of the selected database are %s",
				name, strings.Join(db.SettingsOf(s.database()), ", "))
		}
	}
	s.warnOfOverrides(args)
	return s.control(ctx, "set", args...)
}

// warnOfOverrides warns of each option NAME=VALUE that replaces another value of its name.
func (s *Shell) warnOfOverrides(options []string) {
	values := make(map[string]string)
	for _, option := range options {
		name, value, _ := strings.Cut(option, "=")
		if earlier, repeated := values[name]; repeated && earlier != value {
			s.warnf("%s has two values, and the last one applies", name)
		}
		values[name] = value
	}
}

func dotTime(ctx context.Context, s *Shell, args []string) error {
	switch {
	case len(args) == 0:
		return s.control(ctx, "time")
	case args[0] != "now":
		return fmt.Errorf("the cluster's time can only be set to that of the leader's clock: .time now, not %q", args[0])
	}
	return s.control(ctx, "settime")
}

// watched counts the values of the column state in the rows that are read.
type watched struct {
	Results
	equal, differ, unknown int
}

func (w *watched) Next() bool {
	if !w.Results.Next() {
		return false
	}
	var member control.NodeHash
	if i := slices.IndexFunc(w.Columns(), func(c driver.Column) bool { return c.Name == "state" }); i >= 0 {
		member.State = fmt.Sprint(w.Row()[i])
	}
	switch {
	case member.IsEqual():
		w.equal++
	case member.Differs():
		w.differ++
	default:
		w.unknown++
	}
	return true
}

// dotVerify compares the databases of all nodes. It fails if databases differ, or if a node could not be compared.
func dotVerify(ctx context.Context, s *Shell, _ []string) error {
	shown, clear := s.showProgress(ctx)
	results, err := s.Client.Control(shown, "verify")
	clear()
	if err != nil {
		return err
	}
	const different = "nodes hold different rows: a copy is repaired if a majority contradicts it, " +
		"and otherwise `rsqld status` names the remedy"
	w := &watched{Results: results}
	switch err := s.print(ctx, w, ""); {
	case err != nil:
		return err
	case w.differ > 0 && w.unknown > 0:
		return fmt.Errorf("%s; %d more could not be compared: the column state says why", different, w.unknown)
	case w.differ > 0:
		return errors.New(different)
	case w.unknown > 0:
		return fmt.Errorf("%d of %d nodes could not be compared: the column state says why", w.unknown, w.unknown+w.equal)
	}
	return nil
}

// copyable prints only the values of an answer, in every output mode.
func (s *Shell) copyable(ctx context.Context, verb string, args []string) error {
	_, err := control.New(s.Client.Control).Visit(ctx, verb, args, func(row []any) error {
		fmt.Fprintln(s.Out(), plainText(row[0], ""))
		return nil
	})
	return err
}

// shownLevel returns the level of reads. Requests name none unless the user has chosen one, so that they have the
// defaults of the driver in transactions and at a node that lags.
func (s *Shell) shownLevel() string { return cmp.Or(s.level, string(driver.LevelLinearizable)) }

func dotLevel(_ context.Context, s *Shell, args []string) error {
	if len(args) == 0 {
		fmt.Fprintln(s.Out(), s.shownLevel())
		return nil
	}
	if err := oneOf("level", args[0], Levels); err != nil {
		return err
	}
	s.level = args[0]
	return nil
}

// rotateAttempts is the maximum number of attempts of a rotation whose leader is lost before it answers. A repeated
// request has no further effect.
const rotateAttempts = 5

// dotCA replaces the authority of the cluster.
func dotCA(ctx context.Context, s *Shell, args []string) error {
	if err := oneOf("action", args[0], []string{"rotate"}); err != nil {
		return err
	}
	for _, option := range args[1:] {
		if err := oneOf("option", option, []string{"--finish", "--force"}); err != nil {
			return err
		}
	}
	return Rotation{Finish: slices.Contains(args, "--finish"), Force: slices.Contains(args, "--force")}.run(ctx, s)
}

// Rotation is the Operation of .ca rotate.
type Rotation struct{ Finish, Force bool }

func (o Rotation) run(ctx context.Context, s *Shell) error {
	switch {
	case o.Force && !o.Finish:
		return errors.New("--force requires --finish")
	case o.Force:
		return s.finishRotation(ctx, []string{"finish", "force"})
	case o.Finish:
		return s.finishRotation(ctx, []string{"finish"})
	}
	request := make([]byte, 16)
	rand.Read(request)
	if err := s.rotate(ctx, []string{"begin", hex.EncodeToString(request)}); err != nil {
		return err
	}
	fmt.Fprintln(s.Stderr, "-- next: replace the credentials listed in the column old_authority of "+
		"`rsqld user list`, then run `rsqld ca rotate --finish` with a new one")
	return nil
}

// finishRotation ends the old authority. If the shell's own credential is from that one, it gets no answer: the cluster
// ends its session, and refuses the next.
func (s *Shell) finishRotation(ctx context.Context, verb []string) error {
	if err := Control(ctx, s.Client, "self", nil, nil); err != nil { // so the credential is valid until then
		return err
	}
	err := s.rotate(ctx, verb)
	if errors.Is(err, driver.ErrUnreachable) && (errors.Is(err, driver.ErrDenied) || errors.Is(err, transport.ErrRefused)) {
		fmt.Fprintln(s.Stderr, "-- the cluster now refuses this credential too; check with a new one: `rsqld status`")
		return nil
	}
	return err
}

// rotate requests a step of a rotation and repeats the request until the cluster answers.
func (s *Shell) rotate(ctx context.Context, verb []string) error {
	for attempt := 1; ; attempt++ {
		err := s.control(ctx, "rotate", verb...)
		if failed, is := errors.AsType[*driver.Error](err); !is || attempt == rotateAttempts || ctx.Err() != nil ||
			!slices.Contains([]driver.Class{driver.ClassOutcomeUnknown, driver.ClassNoQuorum, driver.ClassShuttingDown}, failed.Class) {
			return err
		}
	}
}
