package dump

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// errNoSpelling reports that no text was found that the tokenizer turns into the terms of an index.
var errNoSpelling = errors.New("no text has these terms")

// maxTokens limits the number of tokens in a value, which a damaged index may overstate.
const maxTokens = 1 << 25

// separators are the candidates for the text between two words. Options of a tokenizer can make any of them part of a word.
var separators = []string{" ", "\n", ",", "\x01"}

// endings are the candidates for the end of a word with a given stem. A stem is not always its own stem: the tokenizer porter
// reduces "universe" to "univers", and that to "univ". It removes these endings in place of the end of the stem.
var endings = []string{"e", "s", "ed", "l", "er", "al", "ement", "ness", "ee", "eed", "eness", "ler", "eer", "ing", "alness"}

// speller writes the terms of an index as texts.
type speller struct {
	*fullText
	// overlapping is set for the tokenizer trigram, in whose terms only the last character is new.
	overlapping bool
	separator   string
	// words contains a word for each term that is not its own token.
	words map[string]string
}

// spell fills a temporary table with texts that consist of the terms in the index, and returns a SELECT of its rows.
func (f *fullText) spell() (rows string, err error) {
	args := moduleArguments(f.SQL)
	tokenizer, _ := args.value("tokenize")
	s := &speller{fullText: f, words: make(map[string]string)}
	s.overlapping = strings.HasPrefix(strings.ToLower(strings.TrimLeft(tokenizer, ` '"`)), "trigram")
	if !s.overlapping {
		probe := append([]string{"word"}, args.texts("tokenize")...)
		if err = f.withTrial(probe, s.findWords); err == nil {
			err = f.withTrial(probe, s.findSeparator)
		}
	}
	if err != nil {
		return "", err
	}
	table, values := "temp."+sqltext.QuoteName(textsTable+f.Name), ""
	for i := range f.columns {
		values += fmt.Sprintf(", c%d", i)
	}
	if err := f.conn.Exec(fmt.Sprintf("DROP TABLE IF EXISTS %s; CREATE TABLE %[1]s(id INTEGER PRIMARY KEY%s)", table, values)); err != nil {
		return "", err
	}
	if err = s.inTransaction(func() error { return s.fill(table) }); err == nil {
		err = s.addUnindexed(table)
	}
	return "SELECT * FROM " + table, err
}

// inTransaction calls write in one transaction, which is much faster than one for each row.
func (s *speller) inTransaction(write func() error) error {
	if !s.conn.Autocommit() {
		return write()
	}
	if err := s.conn.Exec("BEGIN"); err != nil {
		return err
	}
	err := write()
	if !s.conn.Autocommit() {
		err = errors.Join(err, s.conn.Exec("COMMIT"))
	}
	return err
}

// findWords finds a word for each term, by passing candidates to the tokenizer of trialTable.
func (s *speller) findWords() error {
	err := s.conn.Exec("DROP TABLE IF EXISTS temp._rsqld_open; CREATE TABLE temp._rsqld_open AS SELECT DISTINCT term FROM " + knownTerms)
	if err != nil {
		return err
	}
	for _, ending := range append([]string{""}, endings...) {
		err := s.conn.Exec(fmt.Sprintf(`INSERT INTO %s(%[1]s) VALUES('delete-all');
			INSERT INTO %[1]s(rowid, word) SELECT rowid, term || '%s' FROM _rsqld_open`, trialTable, ending))
		const found = "FROM " + trialTerms + " AS t CROSS JOIN _rsqld_open AS o ON o.rowid = t.doc AND o.term = +t.term"
		if err == nil && ending != "" {
			err = query(s.conn, "SELECT o.term "+found, func(row *sqlite.Stmt) error {
				s.words[row.ColumnText(0)] = row.ColumnText(0) + ending
				return nil
			})
		}
		if err == nil {
			err = s.conn.Exec("DELETE FROM _rsqld_open WHERE rowid IN (SELECT o.rowid " + found + ")")
		}
		if err != nil {
			return err
		}
		if open, err := hasRows(s.conn, "SELECT 1 FROM _rsqld_open LIMIT 1"); err != nil || !open {
			return err
		}
	}
	return errNoSpelling
}

// findSeparator finds a text that the tokenizer of trialTable ignores.
func (s *speller) findSeparator() error {
	for i, separator := range separators {
		if err := s.conn.Exec(fmt.Sprintf("INSERT INTO %s(rowid, word) VALUES(%d, '%s')", trialTable, i, separator)); err != nil {
			return err
		}
		if token, err := hasRows(s.conn, fmt.Sprintf("SELECT 1 FROM %s WHERE doc = %d", trialTerms, i)); err != nil || !token {
			s.separator = separator
			return err
		}
	}
	return errNoSpelling
}

// fill inserts a row into table for each row of the index.
func (s *speller) fill(table string) error {
	insert, err := s.conn.Internal("INSERT INTO " + table + " VALUES(?" + strings.Repeat(",?", len(s.columns)) + ")")
	if err != nil {
		return err
	}
	defer insert.Release()
	sizes := "NULL"
	if s.sized {
		sizes = "(SELECT sz FROM " + sqltext.QuoteName(s.Name+"_docsize") + " WHERE id = doc)"
	}
	var d *document
	err = queryUntil(s.ctx, s.conn, "SELECT doc, col, offset, term, "+sizes+" FROM "+knownTerms+" ORDER BY 1, 2, 3, 4", func(row *sqlite.Stmt) error {
		if id := row.ColumnInt64(0); d == nil || d.id != id {
			if err := s.insert(insert, d); err != nil {
				return err
			}
			d = &document{id: id, terms: make([][]string, len(s.columns)), sizes: varints(row.ColumnRaw(4))}
			d.columns, d.positions = row.ColumnType(1) != sqlite.Null, row.ColumnType(2) != sqlite.Null
		}
		column := max(slices.Index(s.columns, row.ColumnText(1)), 0)
		d.terms[column] = append(d.terms[column], row.ColumnText(3))
		return nil
	})
	if err == nil {
		err = s.insert(insert, d)
	}
	if err == nil && s.sized { // rows without terms
		err = s.conn.Exec("INSERT OR IGNORE INTO " + table + "(id) SELECT id FROM " + sqltext.QuoteName(s.Name+"_docsize"))
	}
	return err
}

// insert inserts the texts of a document, which may be nil.
func (s *speller) insert(insert *sqlite.Stmt, d *document) error {
	if d == nil {
		return nil
	}
	err := errors.Join(d.repeatTerms(), insert.BindInt64(1, d.id))
	for i, terms := range d.terms {
		err = errors.Join(err, insert.BindText(i+2, s.text(terms)))
	}
	if err != nil {
		return err
	}
	return execute(insert)
}

// text returns a text whose tokens are terms.
func (s *speller) text(terms []string) string {
	var b strings.Builder
	for i, term := range terms {
		if word, differs := s.words[term]; differs {
			term = word
		}
		if i > 0 && s.overlapping {
			_, size := utf8.DecodeLastRuneInString(term)
			term = term[len(term)-size:]
		} else if i > 0 {
			b.WriteString(s.separator)
		}
		b.WriteString(term)
	}
	return b.String()
}

// addUnindexed copies the values that a table with the option contentless_unindexed stores.
func (s *speller) addUnindexed(table string) error {
	stored := s.shadow("content")
	if stored == nil || s.Kind != Contentless {
		return nil
	}
	for _, column := range stored.Columns[1:] {
		err := s.conn.Exec(fmt.Sprintf("UPDATE %s AS t SET %s = (SELECT %[2]s FROM %s AS s WHERE s.id = t.id)", table, column, sqltext.QuoteName(stored.Name)))
		if err != nil {
			return err
		}
	}
	return nil
}

// document is what an index contains about one row.
type document struct {
	id    int64
	terms [][]string // by column
	sizes []uint64   // numbers of tokens by column; empty with columnsize=0
	// columns is set unless the table has detail=none, and positions if it has detail=full.
	columns, positions bool
}

// repeatTerms gives each column its number of tokens, if the index contains each term only once. Without columns, all terms
// are in the first one, and are distributed.
func (d *document) repeatTerms() error {
	if d.positions || len(d.sizes) != len(d.terms) {
		return nil
	}
	source, next := d.terms[0], 0
	for i, size := range d.sizes {
		if d.columns {
			source, next = d.terms[i], 0
		}
		if size > maxTokens || size > 0 && len(source) == 0 {
			return errNoSpelling
		}
		d.terms[i] = make([]string, size)
		for k := range d.terms[i] {
			d.terms[i][k] = source[next%len(source)]
			next++
		}
	}
	return nil
}

// varints decodes numbers below 2^56 in SQLite's format (sqlite.org/fileformat2.html#varint).
func varints(encoded []byte) (numbers []uint64) {
	var n uint64
	for _, b := range encoded {
		if n = n<<7 | uint64(b&0x7f); b < 0x80 {
			numbers, n = append(numbers, n), 0
		}
	}
	return numbers
}
