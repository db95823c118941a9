package engine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/rsqld/rsqld/db/command"
	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/sqlite"
)

// A rule is a way of executing entries that earlier execution versions do not have. Its value is the first version that
// follows it. The code for earlier versions must stay as it is, including its faults and the texts of its errors, because
// logs and archives contain entries whose results clients have received.
type rule uint32

const (
	// atomicStatements: a failed script leaves nothing, also if SQLite does not undo its statement, and RAISE(FAIL) keeps
	// all that SQLite keeps.
	atomicStatements rule = 3
	// noIncidentalRows: only INSERT, UPDATE and DELETE report affected rows.
	noIncidentalRows rule = 3
	// wholeResults: a script returns all its rows, or fails at the setting sql.max_result_bytes.
	wholeResults rule = 3
	// migrationPragmas: PRAGMA legacy_alter_table is a value of the session, and the refusal of PRAGMA writable_schema
	// names another way.
	migrationPragmas rule = 3
	// pipelinedCommits: the result chain includes the seed of each entry, and a transaction can name the chain before it.
	pipelinedCommits rule = 3
	// transactionSettings: the kind of transactions and the time limits are settings.
	transactionSettings rule = 3
	// gatheredStatistics: PRAGMA optimize analyzes tables.
	gatheredStatistics rule = 3
	// longValues: rows of data in VALUES lists have limits of their own, and do not count as tokens.
	longValues rule = 3
	// preferredLeaders: the nodes that should lead are a setting.
	preferredLeaders rule = 3
	// vectorSearch: the functions for vectors exist.
	vectorSearch rule = 3
	// namedDatabases: a cluster can have further databases.
	namedDatabases rule = 3

	// stableExpressions: ALTER TABLE leaves no stored result of an expression whose meaning it changes, see alter.go.
	stableExpressions rule = 4
	// checkedVectorIndexes: a vector index has a known form and known options, and checks copied rows too.
	checkedVectorIndexes rule = 4
	// linearMeter: the meter takes constant time for each row, regardless of the size of the statement.
	linearMeter rule = 4
	// linearCompilation: a statement with thousands of constants computes them at each use, and the comparisons of
	// names are limited.
	linearCompilation rule = 4
	// scheduledVerification: the leader makes all nodes compare their content at intervals, and the hash covers indexes.
	scheduledVerification rule = 4
	// resetDatabases: a named database can be replaced by an empty one, which lets a restore replace a damaged one.
	resetDatabases rule = 4
	// databaseSettings: a database can have the settings sql.foreign_keys and sql.long_jobs.
	databaseSettings rule = 4
	// limitedContent: the limit of a database counts only its content and lets deletions pass, see sizelimit.go. Stored
	// results have their own bound, and expire also if there are few entries.
	limitedContent rule = 4
)

// settingRules contains the settings that earlier execution versions do not have. Their programs cannot open a database
// that stores one.
var settingRules = map[string]rule{
	SettingMaxResult:       wholeResults,
	SettingTransactions:    transactionSettings,
	SettingTransactionTime: transactionSettings,
	SettingReaderTimeout:   transactionSettings,
	SettingLeaders:         preferredLeaders,
	SettingMaxDatabases:    namedDatabases,
	SettingDatabaseBytes:   namedDatabases,
	SettingVerifyInterval:  scheduledVerification,
}

// ruleOfSetting returns the rule that introduces a setting. isNew is false if all execution versions have it.
func ruleOfSetting(name string) (r rule, isNew bool) {
	if _, ok := databaseOfSetting(name); ok {
		return databaseSettings, true
	}
	r, isNew = settingRules[name]
	return r, isNew
}

// in reports whether an execution version follows the rule. Version 0, before Bootstrap, follows all rules.
func (r rule) in(version uint32) bool { return version == 0 || version >= uint32(r) }

// needs returns the error for a feature of a rule that the execution version in use does not follow.
func (r rule) needs(feature string, version uint32) error {
	return fmt.Errorf("%s needs execution version %d, and the cluster uses version %d: upgrade all nodes, see `rsqld upgrade`", feature, r, version)
}

// checkSettingRules returns an error if an execution version does not have one of the settings.
func checkSettingRules(values map[string]string, version uint32) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if r, isNew := ruleOfSetting(name); isNew && !r.in(version) {
			return r.needs("the setting "+name, version)
		}
	}
	return nil
}

// checkCommandRules returns an error if a command uses something that an execution version does not have.
func checkCommandRules(c *commandpb.Command, version uint32) error {
	if t := c.GetTransaction(); t != nil && t.Chain != nil && !pipelinedCommits.in(version) {
		return pipelinedCommits.needs("a pipelined commit", version)
	}
	if c.GetSessionValues().GetLegacyAlterTable() && !migrationPragmas.in(version) {
		return migrationPragmas.needs("pragma legacy_alter_table=on", version)
	}
	if command.UsesDatabases(c) && !namedDatabases.in(version) {
		return namedDatabases.needs("a named database", version)
	}
	if c.GetResetDatabase() != nil && !resetDatabases.in(version) {
		return resetDatabases.needs("the restore of a damaged database", version)
	}
	return checkSettingRules(c.GetChangeSettings().GetSettings(), version)
}

// Admit returns an error for a command that the execution version in use does not have. Such a command must not be
// proposed, because a node with an earlier program could not execute it.
func (e *Engine) Admit(c *commandpb.Command) error { return checkCommandRules(c, e.Execution()) }

// checkReturn returns a refusal if the database contains something that an earlier execution version does not have.
func (w *writer) checkReturn(version uint32) error {
	if w.state.hasCatalog() && !namedDatabases.in(version) {
		return &refusal{fmt.Errorf("execution version %d cannot open a cluster that has had named databases: back up each database, "+
			"and restore it in a cluster of that version", version)}
	}
	return queryInternal(w.conn, "SELECT name FROM _rsqld_settings ORDER BY name", func(stmt *sqlite.Stmt) error {
		name := stmt.ColumnText(0)
		if r, isNew := ruleOfSetting(name); isNew && !r.in(version) {
			return &refusal{fmt.Errorf("execution version %d does not have the setting %s: reset it first with `rsqld set %[2]s=`", version, name)}
		}
		return nil
	})
}
