package repl

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// maxCompletions bounds the number of candidates for a Tab.
const maxCompletions = 100

// keywords are the SQL keywords for completion and hints.
var keywords = strings.Fields(`
	ABORT ADD AFTER ALL ALTER ALWAYS ANALYZE AND AS ASC AUTOINCREMENT BEFORE BEGIN BETWEEN BY CASCADE CASE CAST CHECK
	COLLATE COLUMN COMMIT CONCURRENT CONFLICT CONSTRAINT CREATE CROSS CURRENT CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP
	DEFAULT DEFERRABLE DEFERRED DELETE DESC DISTINCT DO DROP EACH ELSE END ESCAPE EXCEPT EXCLUDE EXISTS EXPLAIN FAIL FILTER FIRST
	FOLLOWING FOR FOREIGN FROM FULL GENERATED GLOB GROUP HAVING IF IGNORE IMMEDIATE IN INDEX INDEXED INITIALLY INNER
	INSERT INSTEAD INTERSECT INTO IS ISNULL JOIN KEY LAST LEFT LIKE LIMIT MATCH MATERIALIZED NATURAL NOT NOTHING NOTNULL
	NULL NULLS OF OFFSET ON OR ORDER OTHERS OUTER OVER PARTITION PLAN PRAGMA PRECEDING PRIMARY QUERY RAISE RANGE
	RECURSIVE REFERENCES REGEXP REINDEX RELEASE RENAME REPLACE RESTRICT RETURNING RIGHT ROLLBACK ROW ROWID ROWS SAVEPOINT
	SELECT SET STRICT TABLE THEN TIES TO TRANSACTION TRIGGER UNBOUNDED UNION UNIQUE UPDATE USING VALUES VIEW VIRTUAL
	WHEN WHERE WINDOW WITH WITHOUT`)

// The keywords that begin a statement, and those that may stand where an expression is expected.
var (
	verbs = strings.Fields(`ALTER ANALYZE BEGIN COMMIT CREATE DELETE DROP END EXPLAIN INSERT PRAGMA REINDEX RELEASE
		REPLACE ROLLBACK SAVEPOINT SELECT UPDATE VACUUM VALUES WITH`)
	expressionWords = strings.Fields(`BETWEEN CASE CAST CHECK CONFLICT CONSTRAINT CURRENT_DATE CURRENT_TIME
		CURRENT_TIMESTAMP DISTINCT EXISTS FOREIGN IN LIKE NOT NULL PARTITION PRIMARY ROWID SELECT UNIQUE WHEN`)
)

// builtinSources contains the columns of what every database offers after FROM.
var builtinSources = map[string]string{
	"generate_series(":   "value",
	"json_each(":         "key value type atom id parent fullkey path",
	"json_tree(":         "key value type atom id parent fullkey path",
	"pragma_table_info(": "cid name type dflt_value pk",
	"sqlite_schema":      "type name tbl_name rootpage sql",
}

// listings contains the queries for names that are too rarely needed to keep a copy.
var listings = map[slot]string{
	slotIndex:   `SELECT name FROM sqlite_schema WHERE type = 'index' AND sql IS NOT NULL ORDER BY name`,
	slotTrigger: `SELECT name FROM sqlite_schema WHERE type = 'trigger' ORDER BY name`,
	slotPragma:  `SELECT name FROM builtin.pragma_pragma_list ORDER BY name`,
}

// Complete returns the possible completions of the word before pos, a position in runes: the tables, columns, functions
// and keywords that fit there, or dot commands and their arguments. It returns none inside of a string or a comment.
// The line may contain line feeds, and continues the incomplete statement of Interact.
func (s *Shell) Complete(line string, pos int) (head string, completions []string, tail string) {
	ctx, cancel := context.WithTimeout(context.Background(), schemaTimeout)
	defer cancel()
	runes := []rune(line)
	before, tail := string(runes[:pos]), string(runes[pos:])
	begin := strings.LastIndexByte(before, '\n') + 1
	splitter, current := newInputSplitter(), before[begin:]
	if _, err := stepsOf(splitter, s.entered+before[:begin]); err != nil {
		return before, nil, tail
	}
	var word string
	if !splitter.Pending() && isCommand(current) {
		word, completions = s.completeCommand(ctx, current)
	} else {
		word, completions = s.completeSQL(ctx, splitter.incomplete()+current, tail)
	}
	if len(word) > len(current) { // a quoted name that began on an earlier line
		return before, nil, tail
	}
	return before[:len(before)-len(word)], keepWord(word, completions), tail
}

// lastWord returns the name at the end of a text, which may be empty or lack its closing quote. ok is false if no name
// can stand there.
func lastWord(text string) (word sqltext.Token, ok bool) {
	s := sqltext.NewScanner(text)
	for t := s.Token(); t.Kind != sqltext.End; t = s.Token() {
		word = t
	}
	switch word.Kind {
	case sqltext.End, sqltext.Space, sqltext.Operator, sqltext.Semicolon:
		return sqltext.Token{Kind: sqltext.Word, Pos: len(text)}, true
	}
	return word, word.Kind == sqltext.Word || word.Open && strings.Contains("\"`[", word.Text[:1])
}

// keepWord gives all candidates the spelling of the typed word if there are several. The editor replaces the word by
// the common prefix of the candidates, which would be shorter than the word if they differ in case.
func keepWord(word string, candidates []string) []string {
	if len(candidates) > 1 {
		for i, candidate := range candidates {
			candidates[i] = word + candidate[len(word):]
		}
	}
	return candidates
}

// completeSQL returns the word at the end of before, and its completions. Keywords and functions are so many that they
// need a first letter, whose case they get.
func (s *Shell) completeSQL(ctx context.Context, before, after string) (_ string, found []string) {
	word, ok := lastWord(before)
	if !ok {
		return "", nil
	}
	o := outlineOf(before[:word.Pos], strings.TrimPrefix(after, word.Closing()))
	names, builtin := s.candidates(ctx, o)
	var quoted []string
	for _, name := range names {
		switch first := sqltext.First(name); {
		case word.Open && strings.Contains(name, word.Closing()):
		case word.Open:
			found = matching(found, word.Text, word.Text[:1]+name, word.Text[:1]+name+word.Closing())
		case first.Text == name && first.Kind == sqltext.Word && isName(first):
			found = matching(found, word.Text, name, name)
		default:
			quoted = matching(quoted, word.Text, name, sqltext.QuoteName(name))
		}
	}
	if word.Text == "" {
		return "", append(found, quoted...)[:min(maxCompletions, len(found)+len(quoted))]
	}
	spell := strings.ToLower
	if word.Text[0] >= 'A' && word.Text[0] <= 'Z' {
		spell = strings.ToUpper
	}
	for _, name := range builtin {
		found = matching(found, word.Text, name, spell(name))
	}
	switch {
	case len(found) > 0:
	case len(quoted) == 1: // beside others, its quote would leave no common prefix
		found = quoted
	case o.qualifier == "": // the outline knows only the common places of keywords
		for _, keyword := range keywords {
			found = matching(found, word.Text, keyword, spell(keyword))
		}
	}
	return word.Text, found
}

// candidates returns the user's names and the words of SQL that fit at the cursor.
func (s *Shell) candidates(ctx context.Context, o outline) (names, builtin []string) {
	switch o.slot {
	case slotVerb:
		return nil, verbs
	case slotSource:
		return append(s.tableNames(ctx), o.common...), slices.Sorted(maps.Keys(builtinSources))
	case slotTable:
		return s.tableNames(ctx), nil
	case slotIndex, slotTrigger, slotPragma:
		add := func(row []any) { names = append(names, plainText(row[0], "")) }
		_ = s.query(ctx, "session", add, listings[o.slot]) // a key has no place for an error
		return names, nil
	}
	if o.slot == slotKeyword && o.qualifier == "" {
		return nil, keywords
	}
	s.refresh(ctx, true)
	names = s.schema.columnsAt(o)
	if o.slot == slotColumn || o.qualifier != "" {
		return names, nil
	}
	for _, use := range s.schema.sourcesOf(o) {
		names = append(names, cmp.Or(use.alias, use.table))
	}
	for _, function := range s.schema.functions {
		if !slices.Contains(expressionWords, strings.ToUpper(function)) {
			builtin = append(builtin, function+"(")
		}
	}
	return names, append(builtin, expressionWords...)
}

func (s *Shell) tableNames(ctx context.Context) []string {
	s.refresh(ctx, false)
	return s.schema.tables()
}

// sourcesOf returns the tables of a statement, or all tables as long as it names none.
func (c *schema) sourcesOf(o outline) (sources []tableUse) {
	if len(o.sources) > 0 {
		return o.sources
	}
	for _, table := range c.tables() {
		sources = append(sources, tableUse{table: table})
	}
	return sources
}

// columnsAt returns the columns that fit at the cursor. A qualifier that names no table may stand for a subquery, or
// be an alias that is not typed yet, so it selects the columns of all sources.
func (c *schema) columnsAt(o outline) (columns []string) {
	table := o.qualifier
	for _, use := range o.sources {
		if use.alias != "" && sameName(use.alias, o.qualifier) {
			table = use.table
		}
	}
	if own := c.columnsOf(table); len(own) > 0 {
		return own
	}
	for _, use := range c.sourcesOf(o) {
		columns = append(columns, c.columnsOf(use.table)...)
	}
	return append(columns, o.results...)
}

func (c *schema) columnsOf(table string) []string {
	if columns, found := c.columns[table]; found {
		return columns
	}
	for name, columns := range c.columns {
		if sameName(name, table) {
			return columns
		}
	}
	table = sqltext.FoldName(table)
	return strings.Fields(cmp.Or(builtinSources[table], builtinSources[table+"("]))
}

// sameName reports whether SQLite takes two names for the same.
func sameName(a, b string) bool { return sqltext.FoldName(a) == sqltext.FoldName(b) }

// matching appends shown to found if name begins with prefix, ignoring case.
func matching(found []string, prefix, name, shown string) []string {
	if len(name) < len(prefix) || !sameName(name[:len(prefix)], prefix) || len(found) >= maxCompletions ||
		slices.Contains(found, shown) {
		return found
	}
	return append(found, shown)
}
