package engine

import (
	"encoding/hex"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/transport/wire"
)

// The corpus consists of the files testdata/equal/*.sql. Each file is the log of a separate cluster in this format:
//
//	=== setting sql.foreign_keys off     settings of the cluster, before the first entry
//	--- what the entry shows             begins an entry with a description; its SQL follows
//	insert into t values(?, ?)
//	<<< 1, 'text', x'00', 2.5, null      its arguments
//	>>> 1|a 2|b                          the rows of its last statement: values split by |, rows by a space
//	!!! no such table: x                 or its error
//
// An entry without >>> and !!! must succeed. With -rewrite, the lines >>> and !!! are replaced by the actual results,
// which must then be reviewed.
type corpus struct {
	path     string
	head     string // the lines before the first entry
	settings map[string]string
	entries  []corpusEntry
}

var rewrite = flag.Bool("rewrite", false, "replace the expected results in the test data by the actual ones")

type corpusEntry struct {
	shows, sql string
	args       []argument
	fails      string
	rows       string
	hasRows    bool
	// lines contains all lines of the entry except the expected results.
	lines string
}

func readCorpus(t testing.TB) []corpus {
	t.Helper()
	paths, err := filepath.Glob("testdata/equal/*.sql")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no corpus: %v", err)
	}
	var all []corpus
	for _, path := range paths {
		all = append(all, parseCorpus(t, path))
	}
	return all
}

func parseCorpus(t testing.TB, path string) corpus {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	c := corpus{path: filepath.Base(path), settings: map[string]string{}}
	for line := range strings.Lines(string(text)) {
		kind, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		if kind == "---" {
			c.entries = append(c.entries, corpusEntry{shows: rest})
		}
		if len(c.entries) == 0 {
			c.head += line
			if setting, is := strings.CutPrefix(rest, "setting "); is {
				name, value, _ := strings.Cut(setting, " ")
				c.settings[name] = value
			}
			continue
		}
		last := &c.entries[len(c.entries)-1]
		if kind != ">>>" && kind != "!!!" {
			last.lines += line
		}
		switch kind {
		case "---":
		case "<<<":
			last.args = parseArguments(t, rest)
		case ">>>":
			last.rows, last.hasRows = rest, true
		case "!!!":
			last.fails = rest
		default:
			last.sql += line
		}
	}
	return c
}

// parseArguments parses arguments that are written as SQL literals, each optionally after a name: ":a 1".
func parseArguments(t testing.TB, text string) (args []argument) {
	t.Helper()
	for one := range strings.SplitSeq(text, ", ") {
		var arg argument
		if name, value, named := strings.Cut(one, " "); named && name[0] == ':' {
			arg.name, one = name[1:], value
		}
		if one[0] == '\'' {
			arg.value = strings.Trim(one, "'")
		} else if one[0] == 'x' {
			blob, err := hex.DecodeString(strings.Trim(one[1:], "'"))
			if err != nil {
				t.Fatal(err)
			}
			arg.value = blob
		} else if n, err := strconv.ParseInt(one, 10, 64); err == nil {
			arg.value = n
		} else if one != "null" {
			real, err := strconv.ParseFloat(one, 64)
			if err != nil {
				t.Fatalf("argument %q: %v", one, err)
			}
			arg.value = real
		}
		args = append(args, arg)
	}
	return args
}

// log returns the corpus as entries, after a Bootstrap.
func (c corpus) log(t testing.TB) *log {
	t.Helper()
	l := newLog(t)
	l.bootstrap(c.settings)
	for _, entry := range c.entries {
		l.statement(entry.sql, entry.args...)
	}
	return l
}

// outcome formats the result of an entry: its error, or the rows of its last statement.
func (entry corpusEntry) outcome(r *model.Result) (fails, shown string, hasRows bool) {
	if r.Err != nil {
		return r.Err.Error(), "", false
	}
	if len(r.Statements) == 0 || r.Statements[len(r.Statements)-1].Columns == nil {
		return "", "", false
	}
	last := r.Statements[len(r.Statements)-1]
	packed, err := wire.DecodeRows(last.Rows, len(last.Columns), last.RowCount)
	if err != nil {
		return err.Error(), "", false
	}
	for i := range packed {
		for j, value := range packed[i] {
			switch v := value.(type) {
			case []byte:
				packed[i][j] = "x'" + hex.EncodeToString(v) + "'"
			case nil:
				packed[i][j] = "null"
			case string:
				packed[i][j] = strings.ReplaceAll(v, "\n", "⏎")
			}
		}
	}
	return "", (&rows{rows: packed}).String(), true
}

// rewrite writes the file with the actual results.
func (c corpus) rewrite(t *testing.T, results []*model.Result) {
	text := c.head
	for i, entry := range c.entries {
		text += entry.lines
		switch fails, shown, hasRows := entry.outcome(results[i+1]); {
		case fails != "":
			text += "!!! " + fails + "\n"
		case hasRows:
			text += strings.TrimRight(">>> "+shown, " ") + "\n"
		}
	}
	if err := os.WriteFile(filepath.Join("testdata/equal", c.path), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Every entry of the corpus has the result that its file contains, on all replicas.
func TestEqualCorpus(t *testing.T) {
	t.Parallel()
	count, refused := 0, 0
	for _, c := range readCorpus(t) {
		t.Run(c.path, func(t *testing.T) {
			t.Parallel()
			o := c.log(t).mustBeEqual(t)
			if *rewrite {
				c.rewrite(t, o.results)
				return
			}
			for i, entry := range c.entries {
				fails, shown, hasRows := entry.outcome(o.results[i+1])
				if fails != entry.fails || shown != strings.TrimSpace(entry.rows) || hasRows != entry.hasRows {
					t.Errorf("%s: %s\n%sgot error %q, rows %q\nwant error %q, rows %q", c.path, entry.shows, entry.sql, fails, shown, entry.fails, entry.rows)
				}
			}
		})
		count += len(c.entries)
		refused += len(slices.DeleteFunc(slices.Clone(c.entries), func(e corpusEntry) bool { return !strings.Contains(e.fails, "is not supported: ") }))
	}
	if count < 250 || refused < 60 {
		t.Errorf("the corpus has %d entries, of which %d are refusals", count, refused)
	}
}
