package repl

import (
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// slot is the kind of word that fits at a place in a statement.
type slot int

const (
	slotVerb       slot = iota // the first keyword
	slotKeyword                // after a name or a value
	slotSource                 // a table or a table-valued function
	slotTable                  // a table or a view
	slotColumn                 // in a list of columns, or before the = of SET
	slotExpression             // a column, a function, or a keyword that begins an expression
	slotIndex
	slotTrigger
	slotPragma
)

// outline is what completion knows about a statement, which is usually incomplete. It follows keywords and parentheses
// and no grammar, so it accepts any tokens. Subqueries share the names of the statement.
type outline struct {
	slot      slot   // at the cursor
	qualifier string // the name before the dot at the cursor
	sources   []tableUse
	common    []string // tables of WITH
	results   []string // names that AS gives to columns
}

// tableUse is a table that a statement names.
type tableUse struct{ table, alias string }

// tokenList is a statement without its spaces and comments.
type tokenList []sqltext.Token

// at returns a token, or one of kind End outside of the list.
func (l tokenList) at(i int) sqltext.Token {
	if i < 0 || i >= len(l) {
		return sqltext.Token{}
	}
	return l[i]
}

// statementAround returns the statement with the cursor between two texts. An empty word stands for the cursor.
func statementAround(before, after string) (tokens tokenList, cursor int) {
	s := sqltext.NewScanner(before)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		tokens = append(tokens, t)
		if t.Kind == sqltext.Semicolon {
			tokens = nil
		}
	}
	cursor = len(tokens)
	tokens = append(tokens, sqltext.Token{Kind: sqltext.Word})
	s = sqltext.NewScanner(after)
	for t := s.Next(); t.Kind != sqltext.End && t.Kind != sqltext.Semicolon; t = s.Next() {
		tokens = append(tokens, t)
	}
	return tokens, cursor
}

// clauseWords are the keywords that decide what a comma or a parenthesis after them means.
var clauseWords = strings.Fields(`select from join where group order having limit window values set returning into
	update with using index trigger references`)

// outlineOf reads the statement around a word that is completed.
func outlineOf(before, after string) (o outline) {
	tokens, cursor := statementAround(before, after)
	var outer []string // the clauses around open parentheses
	clause, fits := "", slotVerb
	for i, t := range tokens {
		previous := tokens.at(i - 1)
		if t.Text != "." && previous.Text != "." {
			fits = slotAfter(tokens[:i], clause)
		}
		switch {
		case i == cursor:
			o.slot = fits
			if previous.Text == "." {
				o.qualifier, _ = tokens.at(i - 2).Name()
			}
		case t.Text == "(":
			outer, clause = append(outer, clause), innerClause(clause, fits)
		case t.Text == ")" && len(outer) > 0:
			outer, clause = outer[:len(outer)-1], outer[len(outer)-1]
		case t.Is(clauseWords...) && !previous.Is("distinct"):
			clause = strings.ToLower(t.Text)
		case !isName(t) || tokens.at(i+1).Text == ".":
		case fits == slotSource || fits == slotTable:
			o.sources = append(o.sources, tableUse{tokenName(t), aliasAt(tokens, i+1)})
		case clause == "with":
			o.common = append(o.common, tokenName(t))
		case clause == "select" && previous.Is("as"):
			o.results = append(o.results, tokenName(t))
		}
	}
	return o
}

// innerClause returns the clause after a parenthesis that opens in a slot.
func innerClause(clause string, fits slot) string {
	switch {
	case fits == slotSource:
		return "from"
	case slices.Contains([]string{"into", "using", "index", "references"}, clause):
		return "columns"
	}
	return ""
}

// slotAfter returns what fits after some tokens, the last of which is in a clause.
func slotAfter(tokens tokenList, clause string) slot {
	n := len(tokens)
	if tokens.at(n-2).Is("if") && tokens.at(n-1).Is("exists") || tokens.at(n-3).Is("update") && tokens.at(n-2).Is("or") {
		n -= 2
	}
	last, second := tokens.at(n-1), tokens.at(n-2)
	beginsItem := last.Text == "," || last.Text == "("
	switch {
	case n == 0, last.Is("plan") && second.Is("query"):
		return slotVerb
	case last.Is("pragma"):
		return slotPragma
	case last.Is("index") && second.Is("drop"), last.Is("by") && second.Is("indexed"):
		return slotIndex
	case last.Is("trigger") && second.Is("drop"):
		return slotTrigger
	case last.Is("from") && !second.Is("distinct"), last.Is("join"),
		beginsItem && (clause == "from" || clause == "join" || clause == "using"):
		return slotSource
	case last.Is("into", "table", "view", "references", "analyze", "reindex"),
		last.Is("update") && !second.Is("do", "on", "before", "after", "of"),
		last.Is("on") && (clause == "index" || clause == "trigger" || clause == "update"),
		beginsItem && tokens.at(0).Is("pragma"):
		return slotTable
	case last.Is("set", "column") && !second.Is("delete"), beginsItem && (clause == "columns" || clause == "set"):
		return slotColumn
	case last.Text == "*" && (second.Is("select", "distinct") || second.Text == "," || second.Text == "."):
		return slotKeyword
	case last.Kind == sqltext.Operator && last.Text != ")", last.Is(beforeExpression...):
		return slotExpression
	}
	return slotKeyword
}

var beforeExpression = strings.Fields(`select distinct all where on and or not by having case when then else between
	like glob is returning limit offset default from`)

// aliasAt returns the alias that follows the name of a table, or the arguments of a table-valued function.
func aliasAt(tokens tokenList, i int) string {
	for depth := 0; i < len(tokens) && (depth > 0 || tokens[i].Text == "("); i++ {
		switch tokens[i].Text {
		case "(":
			depth++
		case ")":
			depth--
		}
	}
	if tokens.at(i).Is("as") {
		i++
	}
	if !isName(tokens.at(i)) {
		return ""
	}
	return tokenName(tokens[i])
}

// commonNames are the keywords that SQLite also accepts as names, and that schemas often use.
var commonNames = strings.Fields("first key last match plan query range release row rows")

func isName(t sqltext.Token) bool {
	isKeyword := slices.Contains(keywords, strings.ToUpper(t.Text)) && !t.Is(commonNames...)
	return t.Kind == sqltext.Name || t.Kind == sqltext.Word && t.Text != "" && !isKeyword
}

func tokenName(t sqltext.Token) string {
	name, _ := t.Name()
	return name
}
