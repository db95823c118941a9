package policy

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/ucd"
	"github.com/rsqld/rsqld/db/sqlite"
)

// pragmaKind is the effect of a PRAGMA.
type pragmaKind uint8

const (
	// pragmaNone: the statement is not a PRAGMA.
	pragmaNone pragmaKind = iota
	// pragmaReads: the PRAGMA does not change the database.
	pragmaReads
	// pragmaLocal: the PRAGMA does not change the database, and its rows may differ between nodes.
	pragmaLocal
	// pragmaWrites: the PRAGMA changes the database and is replicated.
	pragmaWrites
	// pragmaIgnored: the PRAGMA has no effect and returns no rows.
	pragmaIgnored
	// pragmaAnswers: the PRAGMA has no effect and returns a fixed row.
	pragmaAnswers
	// pragmaOnly: the PRAGMA has no effect. Other values than the current one are an error.
	pragmaOnly
)

// pragmaUse is the effect of a PRAGMA with or without an argument.
type pragmaUse struct {
	kind pragmaKind
	// value is the row of pragmaAnswers, as an SQL expression or a list of columns, or the value of pragmaOnly.
	value string
	// rule is the one without which the PRAGMA is ignored, or 0.
	rule model.Rule
}

var (
	reads   = pragmaUse{kind: pragmaReads}
	local   = pragmaUse{kind: pragmaLocal}
	writes  = pragmaUse{kind: pragmaWrites}
	ignored = pragmaUse{kind: pragmaIgnored}
)

func answers(value string) pragmaUse { return pragmaUse{kind: pragmaAnswers, value: value} }
func only(value string) pragmaUse    { return pragmaUse{kind: pragmaOnly, value: value} }

func (u pragmaUse) since(r model.Rule) pragmaUse { return pragmaUse{u.kind, u.value, r} }

// query returns the statement that has the rows of pragmaAnswers.
func (u pragmaUse) query(name string) string {
	if strings.Contains(u.value, " AS ") {
		return "SELECT " + u.value
	}
	return "SELECT " + u.value + " AS " + name
}

// pragmaPolicy contains the effects of the PRAGMAs without and with an argument. Others are ignored, as SQLite ignores
// unknown ones.
var pragmaPolicy = []struct {
	plain, argument pragmaUse
	names           string
}{
	// These read the schema or the state of the database. The argument selects what is returned.
	{reads, reads, "table_info table_xinfo index_list index_info index_xinfo foreign_key_list foreign_key_check"},
	{reads, reads, "integrity_check quick_check page_count freelist_count"},
	{answers(moduleList), answers(moduleList), "module_list"},

	// These show the file names, the program and the memory of a connection. For example, SQLite does not always know
	// the number of columns of a virtual table that the connection has not used.
	{local, local, "database_list data_version collation_list function_list pragma_list compile_options table_list"},

	// These are replicated.
	{reads, writes, "user_version application_id"},
	{writes, writes, "incremental_vacuum"},
	// These apply to the session or to the transaction. checkForeignKeyPragma has further rules for them.
	{reads, reads, "foreign_keys"},
	{reads, writes, "defer_foreign_keys"},
	{reads, reads, "legacy_alter_table"}, // see checkLegacyAlterTable

	// These tune a connection or the file, which rsqld does itself.
	{reads, answers("'wal'"), "journal_mode"},
	{reads, answers("5000 AS timeout"), "busy_timeout"},
	{reads, ignored, "synchronous page_size encoding auto_vacuum"},
	{answers("-2000"), ignored, "cache_size"},
	{answers("1"), ignored, "automatic_index"},
	{answers("0"), ignored, "temp_store read_uncommitted cell_size_check fullfsync checkpoint_fullfsync"},
	{answers("0"), answers("0"), "mmap_size threads analysis_limit soft_heap_limit hard_heap_limit"},
	{answers("-1"), answers("-1"), "journal_size_limit"},
	{answers("1000"), answers("1000"), "wal_autocheckpoint"},
	{answers("'normal'"), answers("'normal'"), "locking_mode"},
	{answers(checkpointed), answers(checkpointed), "wal_checkpoint"},
	{answers("483").since(model.AnsweredPragmas), ignored, "cache_spill"},
	{answers("-2000 AS cache_size").since(model.AnsweredPragmas), ignored, "default_cache_size"},
	{answers("0").since(model.AnsweredPragmas), ignored, "empty_result_callbacks"},
	{ignored, ignored, "optimize temp_store_directory shrink_memory"},

	// These would change the results of statements on one node.
	{answers("0"), only("off"), "query_only writable_schema trusted_schema secure_delete ignore_check_constraints"},
	{answers("0"), only("off"), "reverse_unordered_selects count_changes full_column_names"},
	{answers("1"), only("on"), "short_column_names"},
	{ignored, only("off"), "case_sensitive_like"},
	{answers("4294967294"), only("no value"), "max_page_count"},
	{reads, only("no value"), "schema_version"},
	{reads, only("the cluster's value"), "recursive_triggers"}, // but see checkSwitch
}

// pragmas contains the policy by the names of the PRAGMAs.
var pragmas = func() map[string]struct{ plain, argument pragmaUse } {
	byName := map[string]struct{ plain, argument pragmaUse }{}
	for _, p := range pragmaPolicy {
		for name := range strings.FieldsSeq(p.names) {
			byName[name] = struct{ plain, argument pragmaUse }{p.plain, p.argument}
		}
	}
	return byName
}()

// PragmaAnswers is the argument of Conn.AnswerPragmas with which the tables pragma_NAME have the rows of the PRAGMAs.
var PragmaAnswers = func() map[string]string {
	queries := map[string]string{}
	for name, p := range pragmas {
		if p.plain.kind == pragmaAnswers {
			queries[name] = p.plain.query(name)
		}
	}
	return queries
}()

// moduleList lists the modules of virtual tables that can be used. SQLite's list grows with the use of a connection.
const moduleList = `value AS name FROM builtin.json_each('["fts5", "geopoly", "rtree", "rtree_i32"]')`

// checkpointed is the row of PRAGMA wal_checkpoint: nothing remains to be done.
const checkpointed = "0 AS busy, 0 AS log, 0 AS checkpointed"

// checkPragma applies the policy to a PRAGMA. If ignore is set, SQLite must compile it to a statement without effect.
func (f *Analysis) checkPragma(a sqlite.Action) (refusal *model.PolicyError, ignore bool) {
	name := ucd.ToLower(a.Arg1)
	use := ignored
	if listed, known := pragmas[name]; known && a.HasArg2 {
		use = listed.argument
	} else if known && listed.plain.rule.In(f.version) {
		use = listed.plain
	}
	if use.kind == pragmaLocal && f.pragma == pragmaNone { // others are nested
		f.localPragma = "pragma " + name
	}
	f.pragma = max(f.pragma, pragmaReads)
	if name == "like_blobs" && model.UniformLike.In(f.version) {
		return f.checkLikeBlobs(a), true
	}
	if f.checkSwitch(name, a) {
		return nil, true
	}
	if name == "legacy_alter_table" {
		if a.HasArg2 {
			return f.checkLegacyAlterTable(a.Arg2), true
		}
		if !model.MigrationPragmas.In(f.version) {
			use = answers("0")
		}
	}
	if name == "optimize" && model.GatheredStatistics.In(f.version) && !f.onReader {
		f.Optimize = optimizeMask(a)
		if f.Optimize != 0 {
			f.pragma = pragmaWrites // the writer does the work
		}
	}
	switch use.kind {
	case pragmaWrites:
		f.pragma = pragmaWrites
		if a.DB == model.TemporarySchema && (name == "user_version" || name == "application_id") {
			f.CreatesTemporary = model.NoticedTemporary.In(f.version)
		}
	case pragmaIgnored:
		return nil, true
	case pragmaAnswers:
		f.replacement = use.query(name)
		return nil, true
	case pragmaOnly:
		return f.checkFixedPragma(name, a.Arg2, use.value), true
	}
	if name == "database_list" {
		f.replacement = "SELECT * FROM builtin.pragma_database_list"
	}
	if name == "table_list" {
		f.replacement = "SELECT * FROM builtin.pragma_table_list"
		if a.HasArg2 {
			f.replacement += "('" + strings.ReplaceAll(a.Arg2, "'", "''") + "')"
		}
		if a.DB != "" {
			f.replacement += " WHERE schema = '" + a.DB + "'"
		}
	}
	return f.checkForeignKeyPragma(name, a), model.IsInternal(a.Arg2)
}

// checked is a value of PRAGMA defer_foreign_keys that means off, but is refused instead of forgetting violations. The
// rqlite API separates statements with it.
const checked = "checked"

// checkForeignKeyPragma checks and stores the argument of the PRAGMAs for foreign keys.
func (f *Analysis) checkForeignKeyPragma(name string, a sqlite.Action) *model.PolicyError {
	switch on := pragmaSwitch(a.Arg2); {
	case !a.HasArg2:
	case name == "foreign_keys":
		f.ForeignKeys = &on
	case name == "defer_foreign_keys" && !on && f.violated &&
		(a.Arg2 == checked || !model.KeptReferences.In(f.version)):
		return model.NotSupported("pragma defer_foreign_keys="+a.Arg2+" while foreign keys are violated",
			"SQLite would commit the violations; mend them first, or roll back")
	case name == "defer_foreign_keys":
		f.defersForeignKeys, f.ForgetsViolations = on, !on && f.violated
	}
	return nil
}

// DefersForeignKeys reports whether the statement turns PRAGMA defer_foreign_keys on.
func (f *Analysis) DefersForeignKeys() bool { return f.defersForeignKeys }

// checkLegacyAlterTable checks and stores the argument of PRAGMA legacy_alter_table. SQLite does not execute the PRAGMA
// itself, because it would compile all cached statements again.
func (f *Analysis) checkLegacyAlterTable(argument string) *model.PolicyError {
	on := pragmaSwitch(argument)
	if on && !model.MigrationPragmas.In(f.version) {
		return f.checkFixedPragma("legacy_alter_table", argument, "off")
	}
	f.LegacyAlterTable = &on
	return nil
}

// checkFixedPragma returns an error if the argument differs from the current value.
func (f *Analysis) checkFixedPragma(name, argument, value string) *model.PolicyError {
	advice := "it would change the results of statements on one node only; leave it out"
	switch {
	case name == "recursive_triggers":
		value, advice = model.SwitchWord(f.recursiveTriggers), "it is the setting sql.recursive_triggers of the cluster"
	case name == "secure_delete" && strings.EqualFold(argument, "fast") && model.SessionSwitches.In(f.version):
		value = "no value"
	case name == "writable_schema" && model.MigrationPragmas.In(f.version):
		advice = "a mistake would damage the database of every node; edit a copy from `rsqld backup` with sqlite3, " +
			"and load it with `rsqld restore`"
	}
	if value == model.SwitchWord(pragmaSwitch(argument)) {
		return nil
	}
	return model.NotSupported(fmt.Sprintf("pragma %s=%s", name, argument), advice)
}

// pragmaSwitch parses an argument as SQLite parses a boolean of a PRAGMA (pragma.c, getSafetyLevel): a number is on
// unless it is 0, and any word but on, yes and true is off.
func pragmaSwitch(argument string) bool {
	if argument == "" || argument[0] < '0' || argument[0] > '9' {
		argument = ucd.ToLower(argument)
		return argument == "on" || argument == "yes" || argument == "true"
	}
	base, digits := 10, argument
	if len(argument) > 2 && strings.EqualFold(argument[:2], "0x") {
		base, digits = 16, argument[2:]
	}
	end := strings.IndexFunc(digits, func(r rune) bool {
		_, err := strconv.ParseUint(string(r), base, 8)
		return err != nil
	})
	if end >= 0 {
		digits = digits[:end]
	}
	n, err := strconv.ParseInt(digits, base, 32)
	return err == nil && n != 0
}

// PragmaNames returns the names of the PRAGMAs that the policy lists, and of those that write if they have an argument.
func PragmaNames() (all, writing []string) {
	for _, p := range pragmaPolicy {
		all = append(all, strings.Fields(p.names)...)
		if p.argument == writes {
			writing = append(writing, strings.Fields(p.names)...)
		}
	}
	return all, writing
}
