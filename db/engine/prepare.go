package engine

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// preparer prepares the statements of users on one connection and in one role. Like the connection, it must be used by
// only one goroutine at a time.
type preparer struct {
	conn *sqlite.Conn
	role role
	// settings returns the current settings.
	settings func() settings
	// facts describe the statement that was prepared last. They can grow while it is executed, if SQLite recompiles it.
	facts facts
	// preparedBytes is the number of bytes of text that were passed to SQLite. Tests use it to check the cost of
	// splitting a script.
	preparedBytes int
	// definitions limits what is compiled, unless it is nil.
	definitions *definitions
}

func newPreparer(conn *sqlite.Conn, r role, current func() settings) *preparer {
	p := &preparer{conn: conn, role: r, settings: current}
	switch r { // a reader gets what was classified
	case roleClassifier:
		p.definitions = &definitions{conn: conn, maxTokens: maxTokens}
	case roleWriter:
		p.definitions = &definitions{conn: conn, maxTokens: maxWriteTokens}
	}
	conn.SetAuthorizer(string(r), func(a sqlite.Action) sqlite.Decision {
		if a.Op == sqlite.OpFunction && aggregates[strings.ToLower(a.Arg2)] && !conn.Nested() {
			p.facts.aggregates++
		}
		return p.facts.authorize(a)
	})
	return p
}

// prepare prepares the first statement of text and returns the text after it, which is empty if it contains only
// comments. stmt is nil if text contains no statement. Otherwise the caller must release it with done. The error is a
// *PolicyError, a *LimitError or an error of SQLite.
//
// To split a text, call prepare with the rest until the rest is empty. The cost of each call is limited by the length
// of its statement, not of the text.
func (p *preparer) prepare(text string) (stmt *sqlite.Stmt, rest string, err error) {
	violated, err := p.conn.DeferredFKs()
	if err != nil {
		return nil, "", err
	}
	current := p.settings()
	p.facts = facts{violated: violated != 0, recursiveTriggers: current.recursiveTriggers, version: current.version, onReader: p.role == roleReader}
	p.conn.LimitFactoring(linearCompilation.in(current.version))
	if sqltext.First(text).Is("vacuum") {
		if err := checkVacuum(text, p.role); err != nil {
			return nil, "", err
		}
	}
	stmt, rest, err = p.prepareFirst(text)
	if err == nil {
		stmt, err = p.substitute(stmt, text[:len(text)-len(rest)])
	}
	if err == nil {
		p.facts.checkRows(text, stmt)
		if err = p.checkNumberedColumns(); err == nil {
			return stmt, sqltext.Skip(rest), nil
		}
		p.done(stmt)
	}
	if p.facts.refusal != nil {
		err = p.facts.refusal
	}
	if isParameterZero(text, err) {
		return nil, "", err
	}
	return nil, "", p.settings().named(err)
}

// isParameterZero reports whether err rejects the parameter ?0. This error is not caused by a limit.
func isParameterZero(text string, err error) bool {
	var fromSQLite *sqlite.Error
	if !errors.As(err, &fromSQLite) || !strings.HasPrefix(fromSQLite.Message, parameterRange) || fromSQLite.Offset < 0 {
		return false
	}
	number, err := strconv.Atoi(strings.TrimPrefix(sqltext.First(text[fromSQLite.Offset:]).Text, "?"))
	return err == nil && number == 0
}

// prepareFirst prepares the first statement of text and returns the text after the part that SQLite has parsed. It uses
// the cache if the text is a single statement.
func (p *preparer) prepareFirst(text string) (stmt *sqlite.Stmt, rest string, err error) {
	statement, rest := sqltext.Split(text)
	longest := p.settings().maxStatement
	switch {
	case int64(len(strings.TrimSuffix(statement, ";"))) > longest:
		return nil, "", &LimitError{SettingMaxStatement, longest, "bytes in one SQL statement"}
	case strings.IndexByte(statement, 0) >= 0:
		return nil, "", &PolicyError{"a NUL byte in SQL", "SQLite would read the text only up to it; give the value as an argument"}
	}
	if p.definitions != nil && (rest != "" || !p.conn.IsCached(statement)) {
		if err := p.definitions.check(statement, p.facts.version); err != nil {
			return nil, "", err
		}
		p.facts.checkFunctionNames(statement)
	}
	p.preparedBytes += len(statement)
	prepare := p.conn.Prepare
	if rest == "" {
		prepare = p.conn.Cached
	}
	stmt, rest, err = prepare(statement)
	return stmt, text[len(statement)-len(rest):], err
}

// substitute replaces a PRAGMA by the query that returns its result, and a statement that reads the schema by one that
// does not see the internal tables.
func (p *preparer) substitute(stmt *sqlite.Stmt, text string) (*sqlite.Stmt, error) {
	if p.facts.transaction != nil {
		_ = stmt.Finalize() // it has not run
		return nil, p.facts.transaction
	}
	answered := p.facts.replacement != "" && sqltext.First(text).Is("pragma")
	if answered {
		text = p.facts.replacement
	}
	if !answered && (!p.facts.readsSchema || p.facts.schema) || p.role == roleClassifier {
		return stmt, nil
	}
	_ = stmt.Finalize() // it has not run
	if p.role == roleReader {
		if err := p.holdSchema(); err != nil {
			return nil, err
		}
	}
	found := p.facts
	p.facts.aggregates = 0 // they are counted again
	stmt, _, err := p.conn.PrepareVisible(text)
	if answered && err == nil {
		p.facts = found // ignore the facts of the query
	}
	return stmt, err
}

// checkNumberedColumns rejects writes that read a column with a random name. The name is not random if the column
// belongs to a table, or to a view without a column whose name is the base.
func (p *preparer) checkNumberedColumns() error {
	const where = ` WHERE s.type = 'view' AND s.name = ?1 COLLATE NOCASE AND c.name = ?2 COLLATE NOCASE`
	for _, column := range p.facts.numberedColumns {
		sql := fmt.Sprintf("SELECT 1 FROM %s.sqlite_schema AS s, pragma_table_xinfo(s.name, %[1]q) AS c", column.database) + where
		err := queryInternal(p.conn, sql, func(*sqlite.Stmt) error {
			p.facts.readOnly = &PolicyError{"a column of " + column.table + " in a write whose name SQLite has made up", "the name is random; give each column of the view its own by AS"}
			return nil
		}, column.table, column.base)
		if err != nil {
			return err
		}
	}
	return nil
}

// holdSchema begins a transaction, if none is open, so that the schema does not change before the read ends. The reader
// ends the transaction when it is released.
func (p *preparer) holdSchema() error {
	if p.conn.Autocommit() {
		if err := p.conn.Exec("BEGIN"); err != nil {
			return err
		}
		p.facts.beganTransaction = true
	}
	return p.conn.Exec(readSchema)
}

// readSchema makes SQLite compare the schema in its memory with that of the file. It also takes the snapshot of a
// transaction.
const readSchema = "SELECT 1 FROM sqlite_schema LIMIT 1"

// updateSchema reads the schema again if another connection has changed it. version is that of the committed schema.
// SQLite compares them only when a statement runs. Before that, PRAGMAs and some errors depend on the old schema.
func (p *preparer) updateSchema(version int64) error {
	if p.conn.LoadedSchema() == version {
		return nil
	}
	if err := p.conn.Exec(readSchema); err != nil {
		return fmt.Errorf("reading the schema: %w", err)
	}
	return nil
}

// done releases a statement. It does not return uncacheable ones to the cache.
func (p *preparer) done(stmt *sqlite.Stmt) {
	if p.facts.uncacheable() {
		// Finalize returns the error of the last step, which the caller already has.
		_ = stmt.Finalize()
		return
	}
	stmt.Release()
}

// parameters returns the names of a statement's parameters, see [Piece].
func parameters(stmt *sqlite.Stmt) []string {
	if stmt.ParamCount() == 0 {
		return nil
	}
	list := stmt.ParamNames()
	for i, name := range list {
		list[i] = ""
		if name != "" && name[0] != '?' { // for SQLite, "?NNN" is a name too
			list[i] = name[1:]
		}
	}
	return list
}
