package migrate

import (
	"regexp"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/sqlite"
)

// policy refuses the statements that the first release refused in an entry. Today's engine accepts many of them, so that it
// would execute writes whose clients have received an error. It collects the facts about one statement.
type policy struct {
	// foreignKeys is the value of the setting.
	foreignKeys bool
	// onlyInReads reports that the statement does something that only reads could do.
	onlyInReads bool
	// writesStatistics is permitted only together with mayWriteStatistics.
	writesStatistics, mayWriteStatistics bool
	changesSchema, alters, selects       bool
	createdTable                         string
	// snippet reports that the statement calls this function.
	snippet bool
}

var (
	modules = strings.Fields("fts5 rtree rtree_i32 geopoly")
	// localFunctions have results that differ between nodes. missingFunctions did not exist or were always refused.
	localFunctions = strings.Fields("sqlite_offset sqlite_version sqlite_source_id sqlite_compileoption_get sqlite_compileoption_used " +
		"fts5_locale fts5_source_id")
	missingFunctions = strings.Fields("regexp load_extension")
	// pragmas were permitted with and without an argument, plainPragmas only without.
	pragmas = strings.Fields("table_info table_xinfo table_list index_list index_info index_xinfo foreign_key_list foreign_key_check " +
		"integrity_check quick_check user_version application_id incremental_vacuum")
	plainPragmas = strings.Fields("database_list collation_list function_list module_list pragma_list compile_options page_count page_size " +
		"freelist_count data_version schema_version encoding auto_vacuum journal_mode synchronous recursive_triggers busy_timeout query_only " +
		"foreign_keys defer_foreign_keys")
	switches = map[string]bool{"1": true, "on": true, "yes": true, "true": true, "0": false, "off": false, "no": false, "false": false}
	// randomName matches the name that SQLite gives to one of many equal columns of a view.
	randomName = regexp.MustCompile(`:[0-9]{5,}$`)
)

func (p *policy) authorize(a sqlite.Action) sqlite.Decision {
	switch {
	case a.Op == sqlite.OpAnalyze && sqlite.IsInternal(a.Arg1):
		return sqlite.Ignore
	case p.permits(a):
		return sqlite.Allow
	}
	return sqlite.Deny(errRefused.Error())
}

// refuses reports whether a statement that was compiled is refused.
func (p *policy) refuses() bool { return p.onlyInReads || p.writesStatistics && !p.mayWriteStatistics }

func (p *policy) permits(a sqlite.Action) bool {
	first, second := strings.ToLower(a.Arg1), strings.ToLower(a.Arg2)
	switch a.Op {
	case sqlite.OpAttach, sqlite.OpDetach, sqlite.OpTransaction, sqlite.OpSavepoint:
		return false
	case sqlite.OpPragma:
		return p.permitsPragma(first, second, a.HasArg2)
	case sqlite.OpFunction:
		p.onlyInReads = p.onlyInReads || slices.Contains(localFunctions, second)
		p.snippet = p.snippet || second == "snippet"
		return !slices.Contains(missingFunctions, second)
	}
	switch {
	case a.Op == sqlite.OpDropTable && strings.HasPrefix(first, "sqlite_stat"),
		a.Op == sqlite.OpCreateVTable && !slices.Contains(modules, second),
		isTemporary(a) && !p.alters,
		a.Op != sqlite.OpReindex && (sqlite.IsInternal(first) || sqlite.IsInternal(second)):
		return false
	}
	switch a.Op {
	case sqlite.OpRead:
		p.onlyInReads = p.onlyInReads || strings.HasPrefix(first, "pragma_") && !p.alters || randomName.MatchString(second)
	case sqlite.OpInsert, sqlite.OpUpdate, sqlite.OpDelete:
		p.writesStatistics = p.writesStatistics || strings.HasPrefix(first, "sqlite_stat")
		p.onlyInReads = p.onlyInReads || a.Trigger != "" && first == "sqlite_sequence"
	default:
		p.record(a)
		return true
	}
	return first != "sqlite_dbpage" && first != "dbstat"
}

// record records an action that does not access a table.
func (p *policy) record(a sqlite.Action) {
	switch a.Op {
	case sqlite.OpSelect:
		p.selects = true
	case sqlite.OpCreateTable:
		p.changesSchema, p.createdTable = true, a.Arg1
	case sqlite.OpCreateVTable, sqlite.OpCreateIndex, sqlite.OpCreateTrigger, sqlite.OpCreateView, sqlite.OpReindex:
		p.changesSchema = true
	case sqlite.OpAlterTable, sqlite.OpAnalyze, sqlite.OpDropIndex, sqlite.OpDropTable, sqlite.OpDropTrigger, sqlite.OpDropView, sqlite.OpDropVTable:
		p.changesSchema, p.mayWriteStatistics, p.alters = true, true, p.alters || a.Op == sqlite.OpAlterTable
	}
}

func (p *policy) permitsPragma(name, argument string, hasArgument bool) bool {
	on, isSwitch := switches[argument]
	switch {
	case !hasArgument:
		return slices.Contains(pragmas, name) || slices.Contains(plainPragmas, name)
	case name == "foreign_keys":
		return isSwitch && on == p.foreignKeys
	case name == "defer_foreign_keys":
		return on
	}
	return slices.Contains(pragmas, name) && !sqlite.IsInternal(argument)
}

func isTemporary(a sqlite.Action) bool {
	return strings.EqualFold(a.DB, "temp") || slices.Contains([]sqlite.Op{
		sqlite.OpCreateTempIndex, sqlite.OpCreateTempTable, sqlite.OpCreateTempTrigger, sqlite.OpCreateTempView,
		sqlite.OpDropTempIndex, sqlite.OpDropTempTable, sqlite.OpDropTempTrigger, sqlite.OpDropTempView,
	}, a.Op)
}

// checkNames refuses a statement that has run and created names that the authorizer does not see: random ones for the
// columns of CREATE TABLE AS, and a reserved one by ALTER TABLE.
func (p *policy) checkNames(conn *sqlite.Conn) (err error) {
	const randomColumns = `WITH c(name, base) AS (SELECT name, rtrim(name, '0123456789') FROM pragma_table_xinfo(?))
		SELECT count(*) FROM c WHERE base LIKE '%:' AND CAST(substr(name, length(base) + 1) AS INTEGER) > 3
			AND rtrim(base, ':') COLLATE NOCASE IN (SELECT name FROM c)`
	const reserved = `SELECT count(*) - ? FROM sqlite_schema WHERE name LIKE '\_rsqld%' ESCAPE '\' AND type IN ('table', 'view')`
	var found int64
	switch {
	case p.createdTable != "" && p.selects:
		found, err = queryInt(conn, randomColumns, text(p.createdTable))
	case p.alters:
		found, err = queryInt(conn, reserved, integer(int64(len(oldTables))))
	}
	if found > 0 {
		return errRefused
	}
	return err
}
