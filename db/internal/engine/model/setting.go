package model

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// The names of the settings that other code mentions. settingtable.go describes all settings.
const (
	SettingForeignKeys       = "sql.foreign_keys"
	SettingRecursiveTriggers = "sql.recursive_triggers"
	SettingLongJobs          = "sql.long_jobs"
	settingQuotedStrings     = "sql.quoted_strings"
	SettingMaxRows           = "sql.max_rows"
	SettingMaxSteps          = "sql.max_steps"
	SettingMaxBytes          = "sql.max_bytes"
	SettingLightSteps        = "sql.light_steps"
	SettingLightRows         = "sql.light_rows"
	SettingLightBytes        = "sql.light_bytes"
	SettingMaxValue          = "sql.max_value_bytes"
	SettingMaxResult         = "sql.max_result_bytes"
	SettingMaxStatement      = "sql.max_statement_bytes"
	SettingMaxParameters     = "sql.max_parameters"
	SettingTransactions      = "sql.transactions"
	SettingTransactionTime   = "sql.transaction_time"
	SettingReaderTimeout     = "sql.reader_timeout"
	SettingTargetVoters      = "cluster.target_voters"
	SettingLearnerRole       = "cluster.learner_role"
	SettingReplaceAfter      = "cluster.replace_after"
	SettingLeaders           = "cluster.leaders"
	SettingUpgrade           = "cluster.upgrade"
	SettingVerifyInterval    = "cluster.verify_interval"
	SettingKeepChanges       = "changes.keep"
	SettingMaxDatabases      = "databases.max"
	SettingDatabaseBytes     = "databases.max_bytes"

	// UpgradeManual is a value of SettingUpgrade.
	UpgradeManual = "manual"
	// AlwaysConcurrent is a value of SettingTransactions.
	AlwaysConcurrent = "always-concurrent"
	// quotedInSchema is a value of settingQuotedStrings.
	quotedInSchema = "schema"
	// LimitOfNode is the value of a time limit that each node takes from its configuration.
	LimitOfNode = "node"
)

// Settings contains the parsed values. They are the same on every replica at the same index.
type Settings struct {
	// Version is the execution version in use, which decides about each rule.
	Version uint32

	ForeignKeys       bool
	RecursiveTriggers bool
	Defaults          sqlite.Defaults
	MaxRows           int64
	MaxSteps          int64
	MaxBytes          int64
	Light             Budget
	MaxValue          int64
	MaxResult         int64
	MaxStatement      int64
	maxParameters     int64
	TargetVoters      int64
	ReplaceAfter      time.Duration
	LearnerRole       uint8
	LearnerRoleSet    bool
	ManualUpgrade     bool
	RestoreKey        bool
	// VerifyInterval and RemoveLearnersAfter are 0 if they are off.
	VerifyInterval, RemoveLearnersAfter time.Duration
	// Leaders has no spaces around its commas. It is not a slice, so that settings are comparable.
	Leaders string
	// KeepChanges is 0 if no changes are recorded.
	KeepChanges time.Duration

	// DatabaseBytes is 0 if there is no limit.
	MaxDatabases, DatabaseBytes int64

	// These report that an operator has set a limit, which then also binds long writes.
	MaxRowsSet, MaxStepsSet, MaxBytesSet bool

	// AlwaysConcurrent implies ConcurrentTransactions.
	ConcurrentTransactions, AlwaysConcurrent bool
	// TransactionTime and ReaderTimeout are 0 if each node uses its own limit.
	TransactionTime, ReaderTimeout time.Duration
}

// Minimum and maximum values of the limits. The minimums leave room for the engine's own rows and statements. The
// maximums are those of SQLite (https://sqlite.org/limits.html) or unlimited.
const (
	LeastValue, LargestValue           = 2 << 20, 1_000_000_000
	LeastStatement, LargestStatement   = 1 << 10, 1_000_000_000
	LeastParameters, LargestParameters = 100, 32766
	LeastLightSteps                    = 10 * StatementSteps
	LargestLight                       = 1 << 40 // so that multiples do not overflow
	LargestTarget                      = raft.MaxMembers
	MostDatabases                      = 10_000
	LeastDatabaseBytes                 = 1 << 20
	unbounded                          = 1<<63 - 1
)

// CheckSettings returns the error that a Bootstrap with these settings would have: an unknown name or a value out of
// range. An empty value means the default.
func CheckSettings(values map[string]string) error {
	_, err := ParseSettings(values)
	return err
}

// ParseSettings parses settings. Missing and empty ones have their defaults. The names are checked in alphabetical
// order, so that the first error is the same on every replica.
func ParseSettings(values map[string]string) (Settings, error) {
	var s Settings
	table := s.table()
	for _, row := range table {
		if row.isSet != nil {
			*row.isSet = values[row.name] != ""
		}
	}
	all := WithDefaults(values)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if err := table.parse(name, all[name]); err != nil {
			return Settings{}, fmt.Errorf("setting %q: %w", name, err)
		}
	}
	return s, nil
}

// WithDefaults adds the missing settings.
func WithDefaults(values map[string]string) map[string]string {
	all := maps.Clone(SettingDefaults)
	for name, value := range values {
		if _, known := all[name]; !known || value != "" {
			all[name] = value
		}
	}
	return all
}

// WithFormerDefaults adds the missing settings whose default in an execution version is not that of the newest.
func WithFormerDefaults(values map[string]string, version uint32) map[string]string {
	all := make(map[string]string)
	maps.Copy(all, values)
	for _, row := range allSettings {
		if initial := row.initialIn(version); initial != row.initial && all[row.name] == "" {
			all[row.name] = initial
		}
	}
	return all
}

// parse stores a value in the Settings of the table.
func (t settingTable) parse(name, value string) error {
	if row, ok := t.find(name); ok {
		if value == row.zero {
			return nil
		}
		err := row.value.parse(value)
		if _, is := row.value.(duration); is && err != nil && row.zero != "" {
			return fmt.Errorf("%w, or %s", err, row.zero)
		}
		return err
	}
	if _, ok := DatabaseOfSetting(name); ok {
		return errors.New("a new cluster has no settings of single databases: use `rsqld set` when it runs")
	}
	known := strings.Join(slices.Sorted(maps.Keys(SettingDefaults)), ", ")
	return fmt.Errorf("there is no such setting; known are %s", known)
}

// Limit sets the limits that SQLite itself checks. All connections that prepare statements of users must have the same
// limits, so that they accept the same statements.
func (s Settings) Limit(conn *sqlite.Conn) {
	conn.Limit(sqlite.LimitLength, int(s.MaxValue))
	conn.Limit(sqlite.LimitVariableNumber, int(s.maxParameters))
	conn.SetDefaults(s.Defaults)
	conn.ClearCache() // cached statements were compiled with other limits
}

// TooManyBytes returns the error of a write that exceeds SettingMaxBytes.
func (s Settings) TooManyBytes() error {
	return TooLarge(SettingMaxBytes, s.MaxBytes, "bytes of changed pages in one entry")
}

// ParameterRange is the beginning of SQLite's error for a parameter whose number is 0 or too large.
const ParameterRange = "variable number must be between"

// Named replaces an error of SQLite by one with the name of the limit: a limit of this node, or a setting of the
// cluster, which SQLite's own text does not mention. It also adds the remedy for a wrong index.
func (s Settings) Named(err error) error {
	var fromSQLite *sqlite.Error
	switch {
	case !errors.As(err, &fromSQLite):
	case fromSQLite.Limit != nil:
		return fromSQLite.Limit
	case fromSQLite.Extended == sqlite.CodeCorrupt, fromSQLite.Extended == codeCorruptIndex:
		return withRemedy(fromSQLite)
	case fromSQLite.Code == sqlite.CodeTooBig:
		return &LimitError{SettingMaxValue, s.MaxValue, "bytes in one value or row"}
	case fromSQLite.Code == sqlite.CodeError && fromSQLite.Message == "too many SQL variables",
		fromSQLite.Code == sqlite.CodeError && strings.HasPrefix(fromSQLite.Message, ParameterRange):
		return &LimitError{SettingMaxParameters, s.maxParameters, "parameters in one statement"}
	}
	return err
}

func SwitchWord(on bool) string {
	if on {
		return "on"
	}
	return "off"
}
