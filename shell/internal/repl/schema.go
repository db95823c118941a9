package repl

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/rsqld/rsqld/db/dump"
	"github.com/rsqld/rsqld/db/sqltext"
)

// visibleObjects excludes the internal tables of SQLite.
const visibleObjects = `name NOT LIKE 'sqlite\_%' ESCAPE '\'`

// A backslash in a pattern escapes _ and %, as in .dump, or is a part of the name.
const (
	nameMatches  = `name LIKE ?1 OR name LIKE ?1 ESCAPE '\'`
	tableMatches = `tbl_name LIKE ?1 OR tbl_name LIKE ?1 ESCAPE '\'`
)

// Statements that read the schema.
const (
	namesSQL = `SELECT name FROM sqlite_schema WHERE type IN ('table','view') AND ` + visibleObjects +
		` AND (?1 IS NULL OR ` + nameMatches + `) ORDER BY name`
	indexesSQL = `SELECT name FROM sqlite_schema WHERE type = 'index' AND (?1 IS NULL OR ` + tableMatches +
		`) ORDER BY name`
	schemaSQL = `SELECT sql FROM sqlite_schema WHERE sql IS NOT NULL AND ` + visibleObjects +
		` AND (?1 IS NULL OR ` + tableMatches + ` OR ` + nameMatches + `) ORDER BY rowid`
	columnsSQL = `SELECT m.name, c.name FROM (SELECT name FROM sqlite_schema WHERE type IN ('table','view') AND ` +
		visibleObjects + `) AS m JOIN builtin.pragma_table_info(m.name) AS c ORDER BY m.name, c.cid`
	// functionsSQL lists the SQL functions.
	functionsSQL = `SELECT DISTINCT name FROM builtin.pragma_function_list ORDER BY name`
)

// schemaTimeout bounds how long completion and hints wait for the schema.
const schemaTimeout = time.Second

// schema is the copy of the database schema for completion and hints. It may be outdated; nothing else depends on it.
type schema struct {
	stale     bool
	columns   map[string][]string // by table or view
	functions []string
}

// refresh reads the schema if it may have changed. If the cluster does not answer, the old copy stays, and the next
// call tries again.
func (s *Shell) refresh(ctx context.Context, functions bool) {
	ctx, cancel := context.WithTimeout(ctx, schemaTimeout)
	defer cancel()
	if functions && s.schema.functions == nil {
		var names []string
		if err := s.query(ctx, "local", func(row []any) { names = append(names, plainText(row[0], "")) }, functionsSQL); err == nil {
			s.schema.functions = names
		}
	}
	if !s.schema.stale {
		return
	}
	columns := map[string][]string{}
	err := s.query(ctx, "session", func(row []any) {
		table := plainText(row[0], "")
		columns[table] = append(columns[table], plainText(row[1], ""))
	}, columnsSQL)
	if err == nil {
		s.schema.columns, s.schema.stale = columns, false
	}
}

func (c *schema) tables() []string { return slices.Sorted(maps.Keys(c.columns)) }

// nearest returns the name in the schema that is most similar to name, or "". A column has the name of its table before
// it.
func (c *schema) nearest(kind, name, sql string) string {
	switch kind {
	case "table":
		return sqltext.Nearest(name, c.tables())
	case "function":
		return sqltext.Nearest(name, c.functions)
	}
	words, s := map[string]bool{}, sqltext.NewScanner(sql)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		if word, ok := t.Name(); ok && t.Kind != sqltext.String {
			words[sqltext.FoldName(word)] = true
		}
	}
	named := slices.DeleteFunc(slices.Clone(c.tables()), func(t string) bool { return !words[sqltext.FoldName(t)] })
	return cmp.Or(c.nearestColumn(name, named), c.nearestColumn(name, c.tables()))
}

// nearestColumn returns the most similar column of some tables as TABLE.COLUMN, or "".
func (c *schema) nearestColumn(name string, tables []string) string {
	var all []string
	owner := map[string]string{}
	for _, table := range tables {
		for _, column := range c.columns[table] {
			if _, known := owner[column]; !known {
				owner[column] = table
				all = append(all, column)
			}
		}
	}
	near := sqltext.Nearest(name, all)
	if near == "" {
		return ""
	}
	return owner[near] + "." + near
}

func schemaCommands() []Command {
	return []Command{
		{".tables", "[PATTERN]", "list tables and views; PATTERN as for LIKE", 0, 1, dotNames(namesSQL)},
		{".indexes", "[TABLE]", "list indexes; TABLE as for LIKE", 0, 1, dotNames(indexesSQL)},
		{".schema", "[PATTERN]", "show CREATE statements; PATTERN as for LIKE", 0, 1, dotSchema},
	}
}

// pattern returns the argument for ?1: nil selects all names.
func pattern(args []string) any {
	if len(args) == 0 {
		return nil
	}
	return args[0]
}

// dotNames returns a command that prints names in columns, as ls does.
func dotNames(sql string) func(context.Context, *Shell, []string) error {
	return func(ctx context.Context, s *Shell, args []string) error {
		var names []string
		err := s.query(ctx, s.level, func(row []any) { names = append(names, visibleText(row[0], "")) }, sql, pattern(args))
		if err != nil {
			return err
		}
		printColumns(s, names)
		s.reportNone(len(names), args)
		return nil
	}
}

// pageWidth is the width of a list of names, in terminal columns.
const pageWidth = 80

func printColumns(s *Shell, names []string) {
	widest := 0
	for _, name := range names {
		widest = max(widest, text.StringWidthWithoutEscSequences(name))
	}
	across := max(1, (pageWidth+2)/(widest+2))
	lines := (len(names) + across - 1) / across
	for i := range lines {
		var line strings.Builder
		for j := i; j < len(names); j += lines {
			line.WriteString(text.Pad(names[j], widest+2, ' '))
		}
		fmt.Fprintln(s.Out(), strings.TrimRight(line.String(), " "))
	}
}

func dotSchema(ctx context.Context, s *Shell, args []string) error {
	found := 0
	err := s.query(ctx, s.level, func(row []any) {
		fmt.Fprintln(s.Out(), dump.Ended(plainText(row[0], "")))
		found++
	}, schemaSQL, pattern(args))
	if err == nil {
		s.reportNone(found, args)
	}
	return err
}

// reportNone tells a user that a list is empty. Scripts get an empty list.
func (s *Shell) reportNone(found int, pattern []string) {
	switch {
	case found > 0 || s.reading != nil:
	case len(pattern) > 0:
		fmt.Fprintf(s.Stderr, "(nothing has the name %s)\n", visibleText(pattern[0], ""))
	default:
		fmt.Fprintln(s.Stderr, "(there are none)")
	}
}
