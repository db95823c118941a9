package policy

import (
	"errors"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// A session with quoted strings takes a name in double quotes for a text if no column has it. A migration that copies
// "title" from a table without this column would replace every title by that word.

// checkCopiedNames returns an error if a valid INSERT ... SELECT would store the name of a column in this column. It
// lets SQLite resolve the names, by compiling the statement with backquotes around those in question.
func (p *Preparer) checkCopiedNames(statement string) error {
	if p.role != RoleWriter || !model.CopiedColumns.In(p.Analysis.version) || !strings.Contains(statement, `"`) {
		return nil
	}
	if model.StrictQuotes.In(p.Analysis.version) && !p.Conn.QuotedStrings() {
		return nil
	}
	in := parseInsertSelect(statement)
	if len(in.selects) == 0 {
		return nil
	}
	defer func(found Analysis) { p.Analysis = found }(p.Analysis)
	p.Analysis.aggregates = 0 // they are counted again
	if in.columns == nil {
		const sql = "SELECT lower(name) FROM builtin.pragma_table_info(?1, nullif(?2, ''))"
		err := p.QueryDefinitions(sql, func(row *sqlite.Stmt) error {
			in.columns = append(in.columns, row.ColumnText(0))
			return nil
		}, in.table, in.schema)
		if err != nil {
			return err
		}
	}
	strict := in.withBackquotes(statement)
	if strict == statement {
		return nil
	}
	stmt, _, err := p.Conn.Prepare(strict)
	if err == nil {
		return stmt.Finalize()
	}
	if unknown, is := errors.AsType[*sqlite.Error](err); is && unknown.Code == sqlite.CodeError {
		unknown.Message += "; every row would get this name as its value: select the column of the source, " +
			"or put a text in single quotes"
	}
	return err
}

// insertSelect is an INSERT ... SELECT.
type insertSelect struct {
	schema, table string
	// columns contains the folded names of the target. It is nil if the statement lists none.
	columns []string
	// selects contains the result of firstOperand for each result of each outermost SELECT that has a FROM.
	selects [][]sqltext.Token
}

// parseInsertSelect parses a valid statement. The result has no selects unless it is an INSERT ... SELECT.
func parseInsertSelect(statement string) (in insertSelect) {
	if !sqltext.Verb(statement).Is("insert", "replace") {
		return in
	}
	s := sqltext.NewScanner(statement)
	for t := s.Next(); t.Kind != sqltext.End && !t.Is("into"); {
		t = s.Next()
	}
	in.table, _ = s.Next().Name()
	t := s.Next()
	if t.Text == "." {
		in.schema = in.table
		in.table, _ = s.Next().Name()
		t = s.Next()
	}
	if t.Is("as") {
		s.Next()
		t = s.Next()
	}
	for ; t.Text == "(" || t.Text == ","; t = s.Next() {
		name, _ := s.Next().Name()
		in.columns = append(in.columns, sqltext.FoldName(name))
	}
	if t.Text == ")" {
		t = s.Next()
	}
	if !t.Is("values") { // which may be long
		in.selects = parseResults(t, s)
	}
	return in
}

// parseResults returns insertSelect.selects for the query that begins with t.
func parseResults(t sqltext.Token, s sqltext.Scanner) (selects [][]sqltext.Token) {
	var results []sqltext.Token // nil outside of a list of results
	depth := 0
	for before := t; t.Kind != sqltext.End; before, t = t, s.Next() {
		switch {
		case t.Text == "(":
			depth++
		case t.Text == ")":
			depth--
		case depth > 0:
		case t.Is("select"):
			s.Take("distinct", "all")
			results = []sqltext.Token{firstOperand(s)}
		case results == nil:
		case t.Text == ",":
			results = append(results, firstOperand(s))
		case t.Text == "*" && before.Text == ".":
			results[len(results)-1] = t
		case t.Is("from") && !before.Is("distinct"):
			selects, results = append(selects, results), nil
		}
	}
	return selects
}

// firstOperand returns the token whose value the next expression passes on, at most converted or with a default, or
// else the zero token.
func firstOperand(s sqltext.Scanner) sqltext.Token {
	t, next := s.Next(), s.Next()
	for t.Text == "(" || t.Is("cast", "coalesce", "ifnull") && next.Text == "(" {
		t, next = next, s.Next()
	}
	if next.Kind == sqltext.Operator && next.Text != "," && next.Text != ")" ||
		next.Is("and", "between", "glob", "in", "is", "isnull", "like", "match", "not", "notnull", "or", "regexp") {
		return sqltext.Token{}
	}
	return t
}

// withBackquotes returns the statement with backquotes instead of double quotes around each result that has the name of
// its target.
func (in insertSelect) withBackquotes(statement string) string {
	var strict strings.Builder
	copied := 0
	isStar := func(t sqltext.Token) bool { return t.Text == "*" }
	for _, results := range in.selects {
		star := slices.IndexFunc(results, isStar)
		for i, t := range results {
			if star >= 0 && i > star { // count from the end
				i += len(in.columns) - len(results)
			}
			name, _ := t.Name()
			if strings.HasPrefix(t.Text, `"`) && 0 <= i && i < len(in.columns) &&
				in.columns[i] == sqltext.FoldName(name) {
				strict.WriteString(statement[copied:t.Pos] + "`" + strings.ReplaceAll(name, "`", "``") + "`")
				copied = t.Pos + len(t.Text)
			}
		}
	}
	return strict.String() + statement[copied:]
}
