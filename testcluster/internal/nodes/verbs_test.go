package nodes_test

import (
	"fmt"
	"maps"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const verbSample = "../../../db/internal/formats/testdata/verbs-1.txt"

// retiredVerbs matches the calls in the sample that no node of the previous release makes.
var retiredVerbs = regexp.MustCompile(`^member (sessions_here|top_here) `)

var auditedVerbs = []string{
	"acknowledge", "archive", "backup", "cancel", "database", "demote", "dump", "inventory", "predecessors",
	"promote", "remove", "replace", "restore", "restore_user", "rotate", "set", "settime", "token", "transfer",
	"upgrade", "user",
}

// TestVerbSample sends each verb of 0.3.0, and compares the names, the order and the types of the columns with those
// that it had there. A client's verb may have gained columns. Each audited verb must leave its line.
func TestVerbSample(t *testing.T) {
	t.Parallel()
	sample, err := os.ReadFile(verbSample)
	noError(t, err)
	file, logged := prepare(t, sqliteFile(t, "create table t(a)")), new(lines)
	o := whole.Options{Configure: func(_ int, config *db.Config) { config.Logger = logged.logger() }}
	withCluster(t, o, func(t *testing.T, c *cluster) {
		leader := c.leader()
		from, to, root := c.nodes[(leader+1)%3], c.nodes[leader], c.open(leader)
		stopped, spare := c.add(true), c.add(true)
		mustRun(t, root, "create table t(a)")
		file.upload(t, root)
		c.Eventually("the learner", func() bool { return stopped.Status().Raft.Applied > 0 })
		stopped.stop()
		values := map[string]string{
			"from": fmt.Sprint(uint64(from.ID())), "to": fmt.Sprint(uint64(to.ID())), "address": from.Address(),
			"third": fmt.Sprint(uint64(c.nodes[(leader+2)%3].ID())), "spare": fmt.Sprint(uint64(spare.ID())),
			"stopped": fmt.Sprint(uint64(stopped.ID())), "file": strings.Join(file.args, " "),
		}
		for line := range strings.Lines(string(sample)) {
			if strings.HasPrefix(line, "#") || retiredVerbs.MatchString(line) {
				continue
			}
			call, want, _ := strings.Cut(strings.TrimSpace(line), " ->")
			time.Sleep(200 * time.Millisecond) // all nodes apply the previous change
			words := strings.Fields(os.Expand(call, func(name string) string {
				switch name {
				case "index":
					return fmt.Sprint(uint64(to.Status().Raft.Applied))
				case "shop":
					return fmt.Sprint(to.machine.DatabaseID("shop"))
				case "session":
					return idleSession(t, c.open(leader))
				}
				return values[name]
			}))
			user, verb := words[0], words[1]
			before := logged.count("audit=" + verb + " ")
			got := shapeOfAnswer(t, from, to, user, verb, words[2:])
			if got != want && (user == "member" || !strings.HasPrefix(got, want+" ")) {
				t.Errorf("%s\n got%s\nwant%s", call, got, want)
			}
			audited := slices.Contains(auditedVerbs, verb) && !slices.Contains(words, "list") && !strings.Contains(got, "CLASS_")
			if lines := logged.count("audit="+verb+" ") - before; (lines == 1) != audited {
				t.Errorf("%s has left %d audit lines", call, lines)
			}
		}
	})
}

// idleSession returns the id of a session that executes nothing.
func idleSession(t *testing.T, conn *driver.Conn) string {
	results, err := conn.Control(t.Context(), "sessions")
	noError(t, err)
	var id string
	_, err = restore.Visit(results, func(row []any) error {
		if row[5] == "idle" {
			id = row[0].(string)
		}
		return nil
	})
	noError(t, err)
	return id
}

// shapeOfAnswer sends a verb from one node to another, for a user or the member itself. It returns each column with the
// types of its values, or the class of the error. Of an endless answer it reads the first rows.
func shapeOfAnswer(t *testing.T, from, to *member, user, verb string, args []string) (shape string) {
	hello := &sqlpb.Hello{Version: 1}
	if user != "member" {
		hello.OnBehalf = &sqlpb.Principal{Name: user, Issued: math.MaxInt64}
	}
	stream, err := relayerOf(from.Node).OpenRelay(t.Context(), to.ID(), hello)
	noError(t, err)
	defer stream.Close()
	request := &sqlpb.ClientFrame_Control{Control: wire.NewControl(1, verb, args...)}
	noError(t, stream.Send(&sqlpb.ClientFrame{Frame: request}))
	noError(t, stream.Flush())
	var columns []*sqlpb.Column
	var rows [][]any
	for {
		var frame sqlpb.ServerFrame
		noError(t, stream.Recv(&frame))
		switch f := frame.Frame.(type) {
		case *sqlpb.ServerFrame_Error:
			t.Logf("%s: %s", verb, f.Error.Message)
			return fmt.Sprint(" ", f.Error.Class)
		case *sqlpb.ServerFrame_Columns:
			columns, rows = proto.CloneOf(f.Columns).Columns, nil
		case *sqlpb.ServerFrame_Rows:
			more, err := wire.DecodeRows(f.Rows.Packed, len(columns), int(f.Rows.Count))
			noError(t, err)
			rows = append(rows, more...)
			if verb == "watch" || verb == "changes" {
				return shapeOfResult(columns, rows)
			}
		case *sqlpb.ServerFrame_Done:
			shape += shapeOfResult(columns, rows)
			if !f.Done.More {
				return shape
			}
			shape, columns = shape+";", nil
		}
	}
}

func shapeOfResult(columns []*sqlpb.Column, rows [][]any) (shape string) {
	for i, column := range columns {
		types := make(map[string]bool)
		for _, row := range rows {
			types[fmt.Sprintf("%T", row[i])] = true
		}
		shape += " " + column.Name + ":" + strings.Join(slices.Sorted(maps.Keys(types)), "|")
	}
	return shape
}
