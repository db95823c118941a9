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
	// opening contains the pragmas that would have no effect in the transaction, followed by its BEGIN.
	opening []string
	// body contains the other statements on their original lines.
	body string
	// sum identifies the script.
	sum string
}

// sessionPragmas change the session and not the database.
var sessionPragmas = []string{"foreign_keys", "legacy_alter_table"}

// readMigration reads the only input of --all-databases.
func readMigration(list []input) (m migration, err error) {
	if len(list) != 1 {
		return m, usageError("--all-databases needs one -f FILE or -c SQL")
	}
	name, text := "", list[0].text
	if list[0].file {
		content, err := userfile.ReadFile(text)
		if err != nil {
			return m, asUsage(err)
		}
		name, text = text, string(content)
	}
	if m, err = parseMigration(text); err != nil {
		return m, usageError("%v; no database was changed", err)
	}
	m.name = name
	return m, nil
}

// begin returns the statement that begins the transaction. Queries alone need no right to write.
func (m migration) begin() string {
	for statement := range sqltext.Statements(m.body) {
		if !sqltext.IsSelect(statement) {
			return "BEGIN IMMEDIATE"
		}
	}
	return "BEGIN"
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
		case slices.Contains(sessionPragmas, pragma) && part == beforeTransaction:
			m.opening = append(m.opening, statement)
		case pragma == "foreign_keys" && sqltext.Skip(after) == "", slices.Contains(sessionPragmas, pragma) && part == afterTransaction:
			// It restores the session, which ends anyway.
		case pragma == "foreign_keys":
			return m, fmt.Errorf("PRAGMA foreign_keys in line %d would have no effect, because the script runs as one transaction: move it to the beginning", line)
		case control.Begins() && part == beforeTransaction:
			part, begun = inTransaction, true
		case control == sqltext.Commit && begun && part == inTransaction:
			part = afterTransaction
		case control != sqltext.NoControl || part == afterTransaction:
			return m, fmt.Errorf("the script must be one transaction, which line %d is not a part of: remove BEGIN, COMMIT and ROLLBACK", line)
		default:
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
	m.body = body.String()
	m.opening = append(m.opening, m.begin())
	return m, nil
}
