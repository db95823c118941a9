package dump

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// ModuleAdvice completes a sentence that begins with the name of a virtual table whose module a cluster does not have. It tells
// how to keep the data.
func ModuleAdvice(table, create string) string {
	module, _ := sqltext.Module(create)
	cause := fmt.Sprintf("is of the unsupported module %q; ", module)
	if statements := convertToFTS5(table, create); statements != "" {
		return cause + "to move its texts to FTS5, whose syntax of queries differs, run this with sqlite3 on a copy of the database:\n" + statements
	}
	if module == "fts3" || module == "fts4" {
		return cause + "it stores no texts: drop it in a copy of the database, and index the texts again with FTS5"
	}
	return cause + fmt.Sprintf("to keep its rows, run this on a copy of the database, in a program that has the module:\n"+
		"CREATE TABLE %s AS SELECT * FROM %s; DROP TABLE %[2]s;", sqltext.QuoteName(table+"_rows"), sqltext.QuoteName(table))
}

// convertToFTS5 returns statements for sqlite3 that replace an FTS3 or FTS4 table by an FTS5 table with the same name, rowids and
// texts. It returns an empty string for other modules, and for a table that has no texts.
func convertToFTS5(table, create string) string {
	module, _ := sqltext.Module(create)
	args := moduleArguments(create)
	content, external := args.value("content")
	if module != "fts3" && module != "fts4" || external && content == "" {
		return ""
	}
	columns, options := fts3Columns(args)
	name := sqltext.QuoteName(table)
	if external {
		return fmt.Sprintf("BEGIN; DROP TABLE %s; CREATE VIRTUAL TABLE %[1]s USING fts5(%s%s, content=%s); INSERT INTO %[1]s(%[1]s) VALUES('rebuild'); COMMIT;",
			name, columns, options, QuoteText(content))
	}
	return fmt.Sprintf("BEGIN; CREATE TEMP TABLE fts_texts AS SELECT docid, %s FROM %s; DROP TABLE %[2]s; "+
		"CREATE VIRTUAL TABLE %[2]s USING fts5(%[1]s%[3]s); INSERT INTO %[2]s(rowid, %[1]s) SELECT * FROM temp.fts_texts; "+
		"DROP TABLE temp.fts_texts; COMMIT;", columns, name, options)
}

// fts3Columns returns the quoted columns of an FTS3 or FTS4 table, and the option of FTS5 for its stemmer, if it has one.
func fts3Columns(args arguments) (columns, options string) {
	var names []string
	for _, a := range args {
		words := strings.Fields(strings.ToLower(a.text))
		switch {
		case len(words) > 1 && words[0] == "tokenize": // the equals sign is optional
			if strings.Contains(strings.Join(words, " "), "porter") {
				options = ", tokenize=porter"
			}
		case a.option == "":
			names = append(names, sqltext.QuoteName(a.value))
		}
	}
	if names == nil {
		names = []string{`"content"`}
	}
	return strings.Join(names, ", "), options
}

// UnknownCollations returns the clauses of a statement, such as "COLLATE LOCALIZED", that name a collation which SQLite does
// not have. They are spelled as in the statement.
func UnknownCollations(sql string) (clauses []string) {
	s := sqltext.NewScanner(sql)
	for t := s.Token(); t.Kind != sqltext.End; t = s.Token() {
		if !t.Is("collate") {
			continue
		}
		clause := t.Text
		for t = s.Token(); t.Kind == sqltext.Space || t.Kind == sqltext.Comment; t = s.Token() {
			clause += t.Text
		}
		name, ok := t.Name()
		if clause += t.Text; ok && !slices.Contains([]string{"binary", "nocase", "rtrim"}, sqltext.FoldName(name)) && !slices.Contains(clauses, clause) {
			clauses = append(clauses, clause)
		}
	}
	return clauses
}

// ReplaceCollations returns statements for sqlite3 that replace clauses of [UnknownCollations] in the whole schema. The collation
// BINARY keeps all rows, because it treats no two different texts as equal.
func ReplaceCollations(clauses []string) string {
	replaced := "sql"
	// The longest come first, because one name may be the beginning of another.
	for _, clause := range slices.SortedStableFunc(slices.Values(clauses), func(a, b string) int { return len(b) - len(a) }) {
		replaced = fmt.Sprintf("replace(%s, %s, 'COLLATE BINARY')", replaced, QuoteText(clause))
	}
	return "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql = " + replaced + "; PRAGMA writable_schema=RESET; REINDEX;"
}
