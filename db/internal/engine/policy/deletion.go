package policy

import (
	"slices"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// OnlyDeletes reports whether the statements of a script or a transaction only delete or read, apart from what their
// triggers do. Such a command may exceed the limit of its database and use the reserve of the disks. Results of entries
// depend on this function.
func OnlyDeletes(c *commandpb.Command) bool {
	adds := func(s *sqlpb.Statement) bool { return !TextOnlyDeletes(s.GetSql()) }
	switch body := c.Body.(type) {
	case *commandpb.Command_Script:
		return !slices.ContainsFunc(body.Script.Statements, adds)
	case *commandpb.Command_Transaction:
		return !slices.ContainsFunc(body.Transaction.Steps, func(s *commandpb.Step) bool {
			return adds(s.GetStatement())
		})
	}
	return false
}

// TextOnlyDeletes is OnlyDeletes for the statements of a text.
func TextOnlyDeletes(text string) bool {
	for text = sqltext.Skip(text); text != ""; text = sqltext.Skip(text) {
		s := sqltext.NewScanner(text)
		switch {
		case sqltext.Verb(text).Is("delete", "drop", "select", "values"):
		case s.Take("pragma") && s.Take("incremental_vacuum", "freelist_count", "foreign_keys", "defer_foreign_keys"):
		case !deletesFromIndex(text):
			return false
		}
		_, text = sqltext.Split(text)
	}
	return true
}

// deletesFromIndex reports whether a statement begins like the command with which FTS5 removes a row whose content it
// does not store: INSERT INTO t(t, ...) VALUES('delete', ...), the same with SELECT, or 'delete-all'.
func deletesFromIndex(statement string) bool {
	command, next := indexCommand(statement)
	return command == "'delete'" && next == "," || command == "'delete-all'" && next == ")"
}
