package repl

import (
	"context"
	"path/filepath"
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

// Complete returns the possible completions of the word before pos, a position in runes: names of tables and columns,
// keywords in the case of the typed text, dot commands and their arguments. It returns none inside of a string or a
// comment.
func (s *Shell) Complete(line string, pos int) (head string, completions []string, tail string) {
	runes := []rune(line)
	before, tail := string(runes[:pos]), string(runes[pos:])
	if strings.HasPrefix(strings.TrimLeft(before, " \t"), ".") {
		return s.completeCommand(before, tail)
	}
	table, name := lastName(before)
	if name.Kind == sqltext.Word || strings.Contains("\"`]", name.Closing()) && name.Open {
		s.refresh(context.Background(), false)
		return before[:name.Pos], keepWord(name.Text, s.completeName(table, name)), tail
	}
	return before, nil, tail
}

// lastName returns the name at the end of text, which may lack its closing quote, and the name before its dot. After a
// dot the name is empty.
func lastName(text string) (table, name sqltext.Token) {
	var last [3]sqltext.Token
	s := sqltext.NewScanner(text)
	for t := s.Token(); t.Kind != sqltext.End; t = s.Token() {
		last = [3]sqltext.Token{last[1], last[2], t}
	}
	switch {
	case last[2].Text == ".":
		return last[1], sqltext.Token{Kind: sqltext.Word, Pos: len(text)}
	case last[1].Text == ".":
		return last[0], last[2]
	}
	return sqltext.Token{}, last[2]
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

// completeName returns the tables and columns that begin with a name, and the keywords if the name is not qualified.
// After an opening quote it returns quoted names. Elsewhere it omits names that need quotes.
func (s *Shell) completeName(table, name sqltext.Token) (found []string) {
	known := s.schema.tables()
	if owner, qualified := table.Name(); qualified {
		known = slices.DeleteFunc(known, func(table string) bool { return !sameName(table, owner) })
	}
	var names []string
	if table.Kind == sqltext.End {
		names = slices.Clone(known)
	}
	for _, table := range known {
		names = append(names, s.schema.columns[table]...)
	}
	for _, candidate := range names {
		if name.Open {
			quote := name.Text[:1]
			if !strings.Contains(candidate, name.Closing()) {
				found = matching(found, name.Text, quote+candidate, quote+candidate+name.Closing())
			}
		} else if sqltext.First(candidate).Text == candidate {
			found = matching(found, name.Text, candidate, candidate)
		}
	}
	if table.Kind != sqltext.End || name.Open {
		return found
	}
	for _, keyword := range keywords {
		shown := strings.ToLower(keyword)
		if name.Text[0] >= 'A' && name.Text[0] <= 'Z' {
			shown = keyword
		}
		found = matching(found, name.Text, keyword, shown)
	}
	return found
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

func (s *Shell) completeCommand(before, tail string) (string, []string, string) {
	from := strings.LastIndexByte(before, ' ') + 1
	head, word := before[:from], before[from:]
	var found, known []string
	switch command, _, _ := strings.Cut(strings.TrimSpace(head), " "); command {
	case "":
		for _, c := range s.commands {
			known = append(known, c.Name)
		}
	case ".mode":
		known = Modes
	case ".level":
		known = Levels
	case ".headers", ".timer", ".changes", ".records", ".eqp", ".pager", ".bail", ".echo":
		known = []string{"on", "off"}
	case ".tables", ".schema", ".indexes":
		s.refresh(context.Background(), false)
		known = s.schema.tables()
	case ".user":
		known = userActions
	case ".use":
		known = s.completeDatabases()
	case ".database":
		if words := strings.Fields(head); len(words) == 1 {
			known = databaseActions
		} else if len(words) == 2 && (words[1] == "drop" || words[1] == "limit") {
			known = s.completeDatabases()
		}
	case ".read", ".output", ".once", ".cd", ".backup", ".restore":
		known = files(word)
	case ".import":
		s.refresh(context.Background(), false)
		known = slices.Concat(importFlags, s.schema.tables(), files(word))
	case ".help":
		for _, c := range s.commands {
			known = append(known, c.Name, c.Name[1:])
		}
	}
	for _, name := range known {
		found = matching(found, word, name, name)
	}
	return head, keepWord(word, found), tail
}

// files returns the files whose names begin with prefix.
func files(prefix string) []string {
	names, err := filepath.Glob(prefix + "*")
	if err != nil {
		return nil // an invalid pattern matches no file
	}
	return names
}

// Nearest returns the candidate with the smallest edit distance from word, ignoring case, or "" if the distance is
// large compared with the length of word. Of equally similar candidates it returns the first, or the first that is as long as
// word.
func Nearest(word string, candidates []string) string {
	word = strings.ToLower(word)
	best, least := "", max(1, (len(word)+1)/3)+1
	for _, candidate := range candidates {
		d := distance(word, strings.ToLower(candidate), least+1)
		if d < least || d == least && best != "" && len(best) != len(word) && len(candidate) == len(word) {
			best, least = candidate, d
		}
	}
	return best
}

// distance returns the number of inserted, deleted, changed and swapped neighbouring bytes between a and b (optimal
// string alignment), or limit if it is not smaller than limit.
func distance(a, b string, limit int) int {
	if len(a)-len(b) >= limit || len(b)-len(a) >= limit {
		return limit
	}
	before, above, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		before, above, row = above, row, before
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(above[j]+1, row[j-1]+1, above[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
	}
	return min(row[len(b)], limit)
}
