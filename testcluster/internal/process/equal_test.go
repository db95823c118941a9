package process

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// corpus is a file of db/internal/engine/testdata/equal: the log of a cluster as SQL text. See corpus_test.go in
// db/internal/engine.
type corpus struct {
	name     string
	settings []string // --set
	entries  []driver.Request
}

func readCorpora(t *testing.T) (all []corpus) {
	t.Helper()
	paths, err := filepath.Glob("../../../db/internal/engine/testdata/equal/*.sql")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no corpus: %v", err)
	}
	for _, path := range paths {
		text := readFile(t, path)
		c := corpus{name: strings.TrimSuffix(filepath.Base(path), ".sql")}
		for line := range strings.Lines(text) {
			kind, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
			if setting, is := strings.CutPrefix(rest, "setting "); is && kind == "===" {
				c.settings = append(c.settings, "--set", strings.Replace(setting, " ", "=", 1))
			}
			c.line(t, kind, rest, line)
		}
		all = append(all, c)
	}
	return all
}

func (c *corpus) line(t *testing.T, kind, rest, line string) {
	if kind == "---" {
		c.entries = append(c.entries, driver.Request{Atomic: true})
	}
	if len(c.entries) == 0 {
		return
	}
	last := &c.entries[len(c.entries)-1]
	switch kind {
	case "---", ">>>", "!!!":
	case "<<<":
		for one := range strings.SplitSeq(rest, ", ") {
			last.Args = append(last.Args, literal(t, one))
		}
	default:
		last.SQL += line
	}
}

// literal parses an argument.
func literal(t *testing.T, text string) any {
	if name, value, named := strings.Cut(text, " "); named && name[0] == ':' {
		return sql.Named(name[1:], literal(t, value))
	}
	switch {
	case text == "null":
		return nil
	case text[0] == '\'':
		return strings.Trim(text, "'")
	case text[0] == 'x':
		b, err := hex.DecodeString(strings.Trim(text[1:], "'"))
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n
	}
	real, err := strconv.ParseFloat(text, 64)
	if err != nil {
		t.Fatal(err)
	}
	return real
}

// TestEqualOnProcesses proves that the corpus of SQL leaves the same schema and rows on three processes. The entries
// are sent to the nodes in turn. One of the nodes is killed in the middle of each file and restarted at its end.
func TestEqualOnProcesses(t *testing.T) {
	long(t)
	t.Parallel()
	nodes, done := Trio(t), 0
	for i, c := range readCorpora(t) {
		t.Run(c.name, func(t *testing.T) {
			ctx := harness.Timeout(t, 3*harness.Patience)
			cluster := nodes
			if len(c.settings) > 0 {
				cluster = trioWith(t, c.settings...)
			}
			done += c.run(ctx, t, cluster, cluster[i%3])
			if len(c.settings) == 0 {
				dropAll(ctx, t, cluster)
			}
		})
	}
	if done < 150 {
		t.Errorf("only %d entries succeeded", done)
	}
}

// reads reports whether an entry changes nothing.
func reads(text string) bool {
	text = strings.ToLower(strings.TrimSpace(text))
	for _, word := range []string{"insert", "update", "delete", "replace", "create", "drop", "alter", ";"} {
		if strings.Contains(strings.TrimRight(text, "; "), word) {
			return false
		}
	}
	return strings.HasPrefix(text, "select") || strings.HasPrefix(text, "with")
}

// run executes the corpus and returns the number of successful entries. It kills victim in the middle.
func (c *corpus) run(ctx context.Context, t *testing.T, nodes []*Process, victim *Process) (done int) {
	t.Helper()
	alive := nodes
	for i, entry := range c.entries {
		if i == len(c.entries)/2 {
			victim.Kill()
			alive = Except(nodes, victim)
		}
		if reads(entry.SQL) {
			continue
		}
		err := send(ctx, alive[i%len(alive)], entry)
		var refused *driver.Error
		switch {
		case err == nil:
			done++
		case !errors.As(err, &refused) || refused.Class != driver.ClassSQL && refused.Class != driver.ClassDenied && refused.Class != driver.ClassTooLarge:
			t.Fatalf("%s: %v", entry.SQL, err)
		}
	}
	victim.Start()
	equalContent(ctx, t, nodes)
	return done
}

// content is dump for a node that must answer.
func content(ctx context.Context, t *testing.T, p *Process, level driver.Level) string {
	t.Helper()
	text, err := dump(ctx, p, level)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// dump returns the schema and all rows of a node as text.
func dump(ctx context.Context, p *Process, level driver.Level) (text string, err error) {
	err = harness.WithConn(ctx, p.Config(), func(conn *driver.Conn) error {
		tables, err := harness.Query(ctx, conn, level, "select name, sql from sqlite_schema where name not like '\\_rsqld%' escape '\\' order by rowid")
		if err != nil {
			return err
		}
		text = fmt.Sprintln(tables)
		names, err := harness.Query(ctx, conn, level, `select name, wr from pragma_table_list
			where type in ('table', 'shadow') and schema = 'main' and name not like '\_rsqld%' escape '\' and name <> 'sqlite_schema' order by name`)
		for _, name := range names {
			columns := "rowid, *"
			if name[1] == int64(1) {
				columns = "*"
			}
			var rows [][]any
			if rows, err = harness.Query(ctx, conn, level, fmt.Sprintf(`select %s from "%s"`, columns, name[0])); err != nil {
				return fmt.Errorf("reading %v: %w", name[0], err)
			}
			for _, row := range rows {
				for i, value := range row {
					if b, is := value.([]byte); is && len(b) > sha256.Size {
						row[i] = sha256.Sum256(b)
					}
				}
			}
			text += fmt.Sprintln(name[0], rows)
		}
		return err
	})
	return text, err
}

// difference returns the first line in which two texts differ.
func difference(got, want string) string {
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range min(len(g), len(w)) {
		if g[i] != w[i] {
			return fmt.Sprintf("got  %.300s\nwant %.300s", g[i], w[i])
		}
	}
	return fmt.Sprintf("%d and %d lines", len(g), len(w))
}

// trioWith is trio with additional flags for the founder.
func trioWith(t *testing.T, args ...string) []*Process {
	t.Helper()
	n1 := New(t, "n1", args...).Start()
	nodes := []*Process{n1, New(t, "n2").Joins(n1, n1).Start(), New(t, "n3").Joins(n1, n1).Start()}
	AwaitVoters(t, 3, nodes...)
	return nodes
}

// dropAll drops all tables, views and triggers.
func dropAll(ctx context.Context, t *testing.T, nodes []*Process) {
	t.Helper()
	err := harness.WithConn(ctx, nodes[0].Config(), func(conn *driver.Conn) error {
		for pass := 0; ; pass++ {
			found, err := harness.Query(ctx, conn, driver.LevelStrong, `select type, name from sqlite_schema
				where type in ('table', 'view', 'trigger') and name not like '\_rsqld%' escape '\' and name not like 'sqlite\_%' escape '\'`)
			if err != nil || len(found) == 0 {
				return err
			}
			failed := []error{}
			for _, one := range slices.Backward(found) {
				// An object that another one depends on, or that was dropped with another one, is handled in the next
				// pass.
				if _, err := harness.Query(ctx, conn, driver.LevelSession, fmt.Sprintf(`drop %s if exists "%s"`, one[0], one[1])); err != nil {
					failed = append(failed, err)
				}
			}
			if pass == 10 {
				return errors.Join(failed...)
			}
		}
	})
	if err != nil {
		t.Fatalf("emptying the cluster: %v", err)
	}
}
