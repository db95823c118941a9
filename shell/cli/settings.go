package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/shell/repl"
)

// clusterSetting describes a setting of the cluster for help. TestSettings compares the list with the settings of a node.
type clusterSetting struct {
	name, initial, values, meaning string
}

// perDatabase ends the name of a setting that each database has.
const perDatabase = ".NAME"

// withOverrides adds a row after each setting that a database can override.
func withOverrides(settings []clusterSetting) (all []clusterSetting) {
	for _, s := range settings {
		all = append(all, s)
		if slices.Contains(engine.SettingsOf(""), s.name+".") {
			all = append(all, clusterSetting{s.name + perDatabase, s.name, s.values, "the same for one database"})
		}
	}
	return all
}

var clusterSettings = withOverrides([]clusterSetting{
	{engine.SettingForeignKeys, "on", "on, off", "whether new sessions enforce foreign keys"},
	{engine.SettingRecursiveTriggers, "off", "on, off", "whether a trigger can activate itself"},
	{"sql.like_blobs", "off", "on, off", "whether LIKE and GLOB read a blob as text"},
	{"sql.quoted_strings", "on", "on, off", "whether an unknown name in double quotes is a text instead of an error"},
	{"sql.long_jobs", "on", "on, off", "whether database-scoped users may run migrations and checks without a time limit"},
	{engine.SettingTransactions, "exclusive", "exclusive, concurrent, always-concurrent",
		"the kind of transaction that a plain BEGIN begins; always-concurrent also applies to BEGIN IMMEDIATE and " +
			"to the drop-in replacements, and makes results provisional at the level linearizable"},
	{engine.SettingTransactionTime, "node", "node, 100ms or more",
		"how long a write may hold the write lock if other writers wait; node uses --transaction-time"},
	{engine.SettingReaderTimeout, "node", "node, 100ms or more",
		"the maximum duration of a read; node uses --reader-timeout"},
	{engine.SettingMaxRows, "10000000", "off, 1 or more",
		"rows that one log entry changes, including those of triggers, foreign keys and FTS5" + onlyIfSet},
	{engine.SettingMaxSteps, "150000000", "off, 1000 or more",
		"steps of SQLite's virtual machine for one statement of an entry, rounded to hundreds" + onlyIfSet},
	{engine.SettingMaxBytes, "4294967296", "off, 1000000000 or more",
		"bytes of the pages that a write may change" + onlyIfSet},
	{engine.SettingLightSteps, "2000000", "5000 or more",
		"steps of an ordinary request; one that exceeds this or the next two limits is heavy"},
	{engine.SettingLightRows, "20000", "1 or more", "rows that an ordinary request changes"},
	{engine.SettingLightBytes, "33554432", "1 or more", "bytes of the values that an ordinary request computes and " +
		"writes, and of its largest value multiplied by the number of its functions and comparisons"},
	{engine.SettingMaxValue, "30000000", "2097152 to 1000000000", "bytes of a TEXT value, a BLOB or a row"},
	{engine.SettingMaxResult, "33554432", "1048576 to 1000000000",
		"bytes of the rows that a write, or an atomic request with a write, returns"},
	{engine.SettingMaxStatement, "33554432", "1024 to 1000000000",
		"bytes of one statement; an SQL string with several may be longer"},
	{engine.SettingMaxParameters, "32766", "100 to 32766", "the highest number of a parameter"},
	{engine.SettingTargetVoters, "0", "0 to 64", "the number of voters that the leader maintains; with 0, it promotes " +
		"every learner that did not ask to remain one, and replaces no voter"},
	{engine.SettingReplaceAfter, "10m", "1s or more",
		"the time after which a learner replaces an unavailable voter, if cluster.target_voters is set"},
	{engine.SettingLearnerRole, "write", "read, write, admin",
		"the highest role of clients that are connected to a learner; the default limits only what the learner relays"},
	{"cluster.remove_learners_after", "off", "off, 1s or more",
		"the time after which an absent learner is removed permanently; until then it causes no warning"},
	{engine.SettingLeaders, "", "names or ids", "the preferred leaders, the best one first, separated by commas"},
	{engine.SettingUpgrade, "auto", "auto, manual",
		"whether the leader changes to the next execution version when all nodes contain it"},
	{engine.SettingVerifyInterval, "24h", "off, 1s or more", "the time between two consistency checks"},
	{"cluster.restore_key", "on", "on, off",
		"whether backup --all and the archive get the key that --keep-tokens needs for the shell and the Go driver"},
	{"restore.origin" + perDatabase, "", "set by a restore",
		"the saved database from which one was restored, so that restore --all may replace it again"},
	{engine.SettingKeepChanges, "off", "off, 1m or more", "how long the nodes keep changed rows for the change feed"},
	{engine.SettingMaxDatabases, "1000", "0 to 10000", "the number of databases besides default"},
	{engine.SettingDatabaseBytes, "off", "off, 1048576 or more",
		"the size of each database that has no limit of its own, including default"},
})

func printSettings(w io.Writer) {
	fmt.Fprint(w, "\nsettings with their defaults, which an empty value restores:\n")
	for _, s := range clusterSettings {
		fmt.Fprintf(w, "  %s=%s (%s)\n", s.name, s.shownDefault(), s.values)
		for line := range strings.Lines(repl.Wrap(s.meaning, 100) + "\n") {
			fmt.Fprint(w, "      ", strings.TrimLeft(line, " "))
		}
	}
}

// onlyIfSet ends the description of a limit whose default does not bind long writes.
const onlyIfSet = "; .status shows a number even while it is off"

// shownDefault returns the default for help and for the reference. A write becomes a long one far below the initial
// value of a limit with onlyIfSet, so that limit is in effect off.
func (s clusterSetting) shownDefault() string {
	if strings.HasSuffix(s.meaning, onlyIfSet) {
		return "off"
	}
	return s.initial
}
