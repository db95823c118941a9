package dump

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// The index of an External or Contentless table cannot be derived from rows: triggers may have changed or omitted texts, or
// there are none. A cluster does not let clients write an index directly, because SQLite trusts its bytes. The index is
// therefore copied by inserting texts from which FTS5 builds it again. Each candidate for these texts is inserted into a
// temporary table, whose index is then compared with the original.

// Fidelity tells how well texts reproduce a full-text index. Each value includes the lower ones.
type Fidelity uint8

// The degrees of fidelity.
const (
	// Different texts give other results for some words.
	Different Fidelity = iota
	// SameWords is the best result if a row was indexed twice: phrases may match other rows.
	SameWords
	// SameMatches is the best result if the statistics of the index count rows that it does not contain: ranks differ.
	SameMatches
	// Same texts give the same result for every search.
	Same
)

// Names of temporary tables. Their prefix is not available to the tables of users.
const (
	trialTable = "_rsqld_trial"       // an FTS5 table with the options of the original
	trialTerms = "_rsqld_trial_terms" // the index of trialTable
	knownTerms = "_rsqld_terms"       // the index of the original
	textsTable = "_rsqld_texts_"      // followed by the name of the original
)

// fullText is an External or Contentless table for which texts are sought.
type fullText struct {
	*Table
	ctx  context.Context
	conn *sqlite.Conn
	// columns are the names of the columns, without quotes and without the rowid.
	columns []string
	// sized is set if the table stores the number of tokens of each row.
	sized bool
}

// FindTexts sets t.Select to rows whose insertion creates the index of an External or Contentless table. If the result is
// Different, t.Select is not changed. Other tables are always the Same. The rows may be in a temporary table of conn.
func (t *Table) FindTexts(ctx context.Context, conn *sqlite.Conn) (Fidelity, error) {
	if t.Kind != External && t.Kind != Contentless {
		return Same, nil
	}
	f := &fullText{Table: t, ctx: ctx, conn: conn, sized: t.shadow("docsize") != nil}
	const list = "SELECT name FROM builtin.pragma_table_info(?1, 'main') ORDER BY cid"
	err := query(conn, list, func(row *sqlite.Stmt) error {
		f.columns = append(f.columns, row.ColumnText(0))
		return nil
	}, t.Name)
	if err == nil {
		err = conn.Exec(fmt.Sprintf("CREATE VIRTUAL TABLE temp.%s USING fts5vocab(main, %s, instance)", knownTerms, sqltext.QuoteName(t.Name)))
	}
	best := Different
	if err == nil {
		best, err = f.search()
	}
	if err == nil {
		err = conn.Exec("DROP TABLE temp." + knownTerms)
	}
	if err != nil {
		return Different, fmt.Errorf("reading the full-text index %s: %w", t.Name, err)
	}
	return best, nil
}

// search tries the candidates and keeps the first of the best ones.
func (f *fullText) search() (best Fidelity, err error) {
	content := f.Select
	var candidates []func() (string, error)
	if f.Kind == External {
		candidates = append(candidates, func() (string, error) { return content, nil })
	}
	if f.Kind == External && f.sized {
		indexed := content + " WHERE +" + f.Columns[0] + " IN (SELECT id FROM " + sqltext.QuoteName(f.Name+"_docsize") + ")"
		candidates = append(candidates, func() (string, error) { return indexed, nil })
	}
	for _, candidate := range append(candidates, f.spell) {
		rows, err := candidate()
		fidelity := Different
		if err == nil {
			fidelity, err = f.try(rows)
		}
		if err != nil && !causedByContent(err) {
			return Different, err
		}
		if err == nil && fidelity > best {
			best, f.Select, f.rebuilds = fidelity, rows, rows == content
		}
		if best == Same {
			break
		}
	}
	return best, nil
}

// causedByContent reports whether an error only rules out a candidate. For example, the content table may not exist.
func causedByContent(err error) bool {
	failed, is := errors.AsType[*sqlite.Error](err)
	codes := []int{sqlite.CodeError, sqlite.CodeCorrupt, sqlite.CodeConstraint, sqlite.CodeMismatch, sqlite.CodeTooBig}
	return errors.Is(err, errNoSpelling) || is && slices.Contains(codes, int(failed.Code))
}

// withTrial calls use while trialTable and trialTerms exist. args are the arguments of the module.
func (f *fullText) withTrial(args []string, use func() error) error {
	err := f.conn.Exec(fmt.Sprintf(`CREATE VIRTUAL TABLE temp.%s USING fts5(%s, content='');
		CREATE VIRTUAL TABLE temp.%s USING fts5vocab(temp, %[1]s, instance)`, trialTable, strings.Join(args, ", "), trialTerms))
	if err == nil {
		err = use()
	}
	return errors.Join(err, f.conn.Exec("DROP TABLE IF EXISTS temp."+trialTerms+"; DROP TABLE IF EXISTS temp."+trialTable))
}

// try indexes the rows of a SELECT and compares the result with the original.
func (f *fullText) try(rows string) (fidelity Fidelity, err error) {
	args := moduleArguments(f.SQL)
	err = f.withTrial(slices.Concat(args.texts(""), args.texts("tokenize", "detail", "columnsize")), func() (err error) {
		if err = f.conn.Exec(fmt.Sprintf("INSERT INTO temp.%s(%s) %s", trialTable, strings.Join(f.Columns, ","), rows)); err == nil {
			fidelity, err = f.compare()
		}
		return err
	})
	return fidelity, err
}

// compare compares the index of trialTable with the original.
func (f *fullText) compare() (Fidelity, error) {
	equal, err := f.equalRows("SELECT term, doc, col, offset FROM %s", knownTerms, trialTerms)
	if err != nil {
		return Different, err
	}
	if !equal {
		if equal, err = f.equalRows("SELECT DISTINCT term, doc, col FROM %s", knownTerms, trialTerms); err != nil || !equal {
			return Different, err
		}
		return SameWords, nil
	}
	if f.sized {
		equal, err = f.equalRows("SELECT id, sz FROM %s ORDER BY id", f.Name+"_docsize", trialTable+"_docsize")
	}
	if err == nil && equal { // the numbers of rows and tokens; an empty index has zeros or nothing
		equal, err = f.equalRows("SELECT block FROM %s WHERE id = 1 AND block <> zeroblob(length(block))", f.Name+"_data", trialTable+"_data")
	}
	if !equal {
		return SameMatches, err
	}
	return Same, err
}

// equalRows reports whether a SELECT returns the same rows for two tables.
func (f *fullText) equalRows(format, one, other string) (bool, error) {
	second, err := f.conn.Internal(fmt.Sprintf(format, sqltext.QuoteName(other)))
	if err != nil {
		return false, err
	}
	defer second.Release()
	differ := errors.New("the rows differ")
	err = queryUntil(f.ctx, f.conn, fmt.Sprintf(format, sqltext.QuoteName(one)), func(first *sqlite.Stmt) error {
		more, err := second.Step()
		if err == nil && (!more || !equalRow(first, second)) {
			return differ
		}
		return err
	})
	if err == differ {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	more, err := second.Step()
	return !more, err
}

// equalRow compares two rows without reals.
func equalRow(one, other *sqlite.Stmt) bool {
	for i := range one.ColumnCount() {
		if a, b := one.Column(i), other.Column(i); a.Type != b.Type || a.Int != b.Int || string(a.Bytes) != string(b.Bytes) {
			return false
		}
	}
	return true
}
