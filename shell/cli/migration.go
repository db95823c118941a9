package cli

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/db/userfile"
)

// migration is a script that runs as one transaction in each database.
type migration struct {
	// name is that of its file, or empty.
	name string
	// opening contains the pragmas that would have no effect in the transaction.
	opening []string
	// begin begins the transaction. It is empty for a statement that needs none, and that may run twice.
	begin string
	// body contains the other statements on their original lines.
	body string
	// sum identifies the script.
	sum string
}

// readMigration reads the only input of --all-databases.
func readMigration(list []input) (m migration, err error) {
	if len(list) != 1 {
		return m, usageError("--all-databases needs one -f FILE or -c SQL")
	}
	name, text := "", list[0].text
	if list[0].file {
		content, err := userfile.ReadScript(text)
		if err != nil {
			return m, asUsage(err)
		}
		name, text = text, content
	}
	if m, err = parseMigration(text); err != nil {
		return m, usageError("%v; no database was changed", err)
	}
	m.name = name
	return m, nil
}

// beginOf returns migration.begin for a body. Queries need neither the right to write nor, if there is only one, a lock.
func beginOf(body string) string {
	statements := slices.Collect(sqltext.Statements(body))
	writes := slices.ContainsFunc(statements, func(s string) bool { return !isQuery(s) })
	switch {
	case len(statements) == 1 && (!writes || sqltext.First(statements[0]).Is("vacuum")):
		return ""
	case writes:
		return "BEGIN EXCLUSIVE"
	}
	return "BEGIN"
}

// isQuery reports whether a statement leaves the rows, the schema and the header of a database as they are.
func isQuery(statement string) bool {
	sets := sqltext.PragmaWithValue(statement)
	return sqltext.IsSelect(statement) ||
		sqltext.First(statement).Is("pragma") && sets != "user_version" && sets != "application_id"
}

// obeysForeignKeys reports whether the effect of a statement may depend on PRAGMA foreign_keys.
func obeysForeignKeys(statement string) bool {
	h := sqltext.ParseHead(statement)
	return !sqltext.IsSelect(statement) && !h.Verb.Is("pragma", "create", "analyze", "reindex") &&
		!h.Object.Is("index", "view", "trigger")
}

// foreignKeys moves PRAGMA foreign_keys in front of the transaction, in which SQLite would ignore it. That keeps the
// meaning of a script if all statements that depend on it have the same value.
type foreignKeys struct {
	// newest is the last such pragma so far, and line its place. inEffect is the one that the transaction gets.
	newest, inEffect string
	line             int
	isFixed          bool
}

// set notes a pragma.
func (k *foreignKeys) set(statement string, line int) {
	k.newest, k.line = statement, line
	if !k.isFixed {
		k.inEffect = statement
	}
}

// use notes a statement that depends on the pragma.
func (k *foreignKeys) use() error {
	k.isFixed = true
	newest, inEffect := sqltext.ParseHead(k.newest), sqltext.ParseHead(k.inEffect)
	if newest.HasValue == inEffect.HasValue && newest.TurnsOn() == inEffect.TurnsOn() {
		return nil
	}
	return fmt.Errorf("PRAGMA foreign_keys in line %d would have no effect, because the script runs as one "+
		"transaction: split it into two scripts, so that the second one begins with this line", k.line)
}

// The parts of a script, in their order.
const (
	beforeTransaction = iota
	inTransaction
	afterTransaction
)

// parseMigration accepts statements without a transaction, or with one BEGIN and COMMIT around all that change or read a database.
func parseMigration(text string) (migration, error) {
	m := migration{sum: fmt.Sprintf("%x", sha256.Sum256([]byte(text)))}
	var body strings.Builder
	var keys foreignKeys
	part, begun, statements := beforeTransaction, false, 0
	for rest := text; sqltext.Skip(rest) != ""; {
		statement, after := sqltext.Split(rest)
		whole := rest[:len(rest)-len(after)] // with the comments that follow it
		line := 1 + strings.Count(text[:len(text)-len(sqltext.Skip(rest))], "\n")
		kept := strings.Repeat("\n", strings.Count(whole, "\n"))
		pragma, control := sqltext.PragmaWithValue(statement), sqltext.ParseControl(statement)
		switch {
		case strings.HasPrefix(sqltext.Skip(statement), "."):
			return m, fmt.Errorf("line %d has a command of the shell, and --all-databases runs only SQL", line)
		case pragma == "foreign_keys":
			keys.set(statement, line)
		case (pragma == "legacy_alter_table" || pragma == "defer_foreign_keys") && part == afterTransaction:
			// It restores the session, which ends anyway.
		case pragma == "legacy_alter_table" && part == beforeTransaction:
			m.opening = append(m.opening, statement)
		case pragma == "defer_foreign_keys":
			kept = whole
		case control.Begins() && part == beforeTransaction:
			part, begun, keys.isFixed = inTransaction, true, true
		case control == sqltext.Commit && begun && part == inTransaction:
			part = afterTransaction
		case control != sqltext.NoControl || part == afterTransaction:
			return m, fmt.Errorf("the script must be one transaction, which line %d is not a part of: "+
				"run each transaction that commits as a script of its own", line)
		default:
			if obeysForeignKeys(statement) {
				if err := keys.use(); err != nil {
					return m, err
				}
			}
			part, kept = inTransaction, whole
			statements++
		}
		body.WriteString(kept)
		rest = after
	}
	switch {
	case begun && part == inTransaction:
		return m, errors.New("the script has a BEGIN without a COMMIT: is it complete?")
	case statements == 0:
		return m, errors.New("the script has no statement for a database")
	}
	m.body, m.begin = body.String(), beginOf(body.String())
	if keys.inEffect != "" {
		m.opening = append(m.opening, keys.inEffect)
	}
	return m, nil
}
