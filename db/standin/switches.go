package standin

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	rsqld "github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/zone"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Pragmas of the session make a node behave like the program's SQLite. A cluster ignores them before execution version
// 5. Connections outlive an upgrade and its rollback, so they repeat the pragmas from time to time.

// renewalInterval is the least time between two such repetitions.
const renewalInterval = 5 * time.Second

// switches contains what a connection needs from its session.
type switches struct {
	likeBlobs, utc bool
	// areIgnored is set if the cluster did not know the pragmas at the time renewed.
	areIgnored bool
	renewed    time.Time
}

var errLocalTime = errors.New("local time unavailable: the modifiers 'localtime' and 'utc' use UTC in rsqld, but " +
	"this program has another time zone: run it with TZ=UTC, or convert times in the program")

// Only a node can tell whether a statement meets a blob or a trigger. Refusing all that might would stop most programs.
var (
	warnOfBlobs = sync.OnceFunc(func() {
		slog.Warn("rsqld: LIKE and GLOB match no blobs until the cluster has execution version 5: upgrade all nodes")
	})
	warnOfZone = sync.OnceFunc(func() {
		slog.Warn("rsqld: 'localtime' in defaults, views and triggers means UTC, and will fail when the cluster has " +
			"execution version 5: if the program uses it, run it with TZ=UTC")
	})
)

// recursionVariable names the value of PRAGMA recursive_triggers with which connections begin.
const recursionVariable = "RSQLD_RECURSIVE_TRIGGERS"

var warnOfRecursion = sync.OnceFunc(func() {
	slog.Warn("rsqld: as in SQLite, this program's triggers are not recursive, although the cluster has " +
		"sql.recursive_triggers=on: set " + recursionVariable + " to on or off")
})

// imitate gives a new session the behaviour of the program's SQLite. The program's pragmas will follow.
func (c *Conn) imitate(ctx context.Context, pragmas []string) error {
	c.switches = switches{likeBlobs: c.name.Traits.LikeBlobs, utc: zone.IsUTC()}
	c.pragmas.busyMs = c.name.Traits.BusyMs
	recursive, err := c.setSwitches(ctx)
	if err != nil {
		return err
	}
	switch wanted := os.Getenv(recursionVariable); {
	case wanted == "on", wanted == "off":
		_, err = c.ask(ctx, "PRAGMA recursive_triggers="+wanted)
	case wanted != "":
		err = fmt.Errorf("%s is %q: use on or off", recursionVariable, wanted)
	case recursive && !c.switches.areIgnored:
		if !TurnsOn(pragmas, "recursive_triggers") {
			warnOfRecursion()
		}
		_, err = c.ask(ctx, "PRAGMA recursive_triggers=off")
	}
	return err
}

// renewSwitches precedes each statement and transaction. It sets the switches again if that is due.
func (c *Conn) renewSwitches(ctx context.Context) error {
	if !c.AutoCommit() {
		return nil
	}
	if s := c.switches; (s.likeBlobs || !s.utc) && time.Since(s.renewed) >= renewalInterval {
		if _, err := c.setSwitches(ctx); err != nil {
			return err
		}
	}
	return c.overrideDefaults()
}

// overrideDefaults gives the session PRAGMA quoted_strings=on, and like_blobs=off unless it has turned that on. The
// defaults of execution version 11 differ from those of the program's SQLite in both.
//
// It changes the values of the session instead of executing the pragmas. That needs no round trip, so each request can
// have them, including the first one after an upgrade. An older node or leader drops them from the values of its answer.
func (c *Conn) overrideDefaults() error {
	const likeBlobs, noLikeBlobs, quotedStrings = 4, 64, 128 // see SessionValues.switches
	state := c.session.State()
	_, indexSize := binary.Uvarint(state)
	var values sqlpb.SessionValues
	if err := values.UnmarshalVT(state[indexSize:]); err != nil {
		return err
	}
	wanted := values.Switches | quotedStrings
	if !c.switches.likeBlobs && wanted&likeBlobs == 0 {
		wanted |= noLikeBlobs
	}
	if wanted == values.Switches {
		return nil
	}
	values.Switches = wanted
	state, err := proto.MarshalOptions{}.MarshalAppend([]byte{0}, &values) // the Connector has the log index
	if err != nil {
		return err
	}
	return c.session.SetState(state)
}

// setSwitches executes the pragmas, and returns the value of recursive_triggers.
func (c *Conn) setSwitches(ctx context.Context) (recursive bool, err error) {
	s := &c.switches
	values, err := c.ask(ctx, fmt.Sprintf(
		"PRAGMA like_blobs=%t; PRAGMA local_time=%t; PRAGMA recursive_triggers; PRAGMA like_blobs", s.likeBlobs, s.utc))
	if err != nil {
		return false, err
	}
	s.areIgnored, s.renewed = len(values) < 2, time.Now() // an unknown pragma returns no row
	if s.areIgnored && s.likeBlobs {
		warnOfBlobs()
	}
	if s.areIgnored && !s.utc {
		warnOfZone()
	}
	return len(values) > 0 && values[0] != int64(0), nil
}

// check refuses a statement that converts local time, if the cluster does not.
func (s switches) check(statement string) error {
	if !s.areIgnored || s.utc || sqltext.First(statement).Is("create", "alter") {
		return nil
	}
	var inDate []bool // for each open parenthesis, whether it is that of a date function
	scanner := sqltext.NewScanner(statement)
	for before, t := (sqltext.Token{}), scanner.Next(); t.Kind != sqltext.End; before, t = t, scanner.Next() {
		switch last := len(inDate) - 1; {
		case t.Text == "(":
			inDate = append(inDate, before.Is("date", "time", "datetime", "julianday", "unixepoch", "strftime"))
		case last < 0:
		case t.Text == ")":
			inDate = inDate[:last]
		case inDate[last] && slices.Contains([]string{"'localtime'", "'utc'"}, sqltext.FoldName(t.Text)):
			return errLocalTime
		}
	}
	return nil
}

// ask executes pragmas of the session, which need no leader, and returns their values.
func (c *Conn) ask(ctx context.Context, text string) (values []any, err error) {
	results, err := c.session.Execute(ctx, rsqld.Request{SQL: text, ReadOnly: true, Level: rsqld.LevelLocal})
	if err != nil {
		return nil, err
	}
	for results.NextResult() {
		for results.Next() {
			values = append(values, results.Row()[0])
		}
	}
	return values, cmp.Or(results.Err(), results.Close())
}
