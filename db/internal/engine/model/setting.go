package model

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// Settings of the cluster. They are replicated in the table _rsqld_settings, set by Bootstrap and changed by
// ChangeSettings. They affect the results of entries, so they cannot be set for a single node. A change applies to the
// following entries. A database can override the defaults of sessions, see SettingsOf.
const (
	// SettingForeignKeys determines whether new sessions enforce foreign keys: on (default) or off. PRAGMA foreign_keys
	// changes this for a session. Enabling it does not check existing rows. PRAGMA foreign_key_check does this.
	SettingForeignKeys = "sql.foreign_keys"
	// SettingRecursiveTriggers is the default of PRAGMA recursive_triggers: on or off (default).
	SettingRecursiveTriggers = "sql.recursive_triggers"
	// SettingLikeBlobs is the default of PRAGMA like_blobs: on or off (default).
	SettingLikeBlobs = "sql.like_blobs"
	// SettingQuotedStrings determines whether a name in double quotes is a text if no column has it: on (default) or
	// off.
	SettingQuotedStrings = "sql.quoted_strings"
	// SettingLongJobs exempts the users who are bound to a database from Set.Confines: on (default) or off.
	SettingLongJobs = "sql.long_jobs"
	// SettingMaxRows is the maximum number of rows that an entry changes, including changes by triggers and foreign
	// keys. The default is 10,000,000. Like those of the next two settings, it does not apply to a long write.
	SettingMaxRows = "sql.max_rows"
	// SettingMaxSteps is the maximum number of steps of SQLite's virtual machine for a statement of an entry, counted
	// in multiples of 100. A step takes some tens of nanoseconds. The default is 150,000,000.
	SettingMaxSteps = "sql.max_steps"
	// SettingMaxBytes is the maximum size of the pages that a heavy script changes, in bytes. The leader checks it
	// before it proposes the script. The default is 4 GiB.
	SettingMaxBytes = "sql.max_bytes"
	// SettingLightSteps, SettingLightRows and SettingLightBytes are the budget of an ordinary script: steps of SQLite's
	// virtual machine (2,000,000), changed rows (20,000) and bytes of values (33,554,432). This is about 50 ms of work.
	// A script that exceeds it is heavy: all nodes roll it back (ErrHeavy).
	SettingLightSteps = "sql.light_steps"
	SettingLightRows  = "sql.light_rows"
	SettingLightBytes = "sql.light_bytes"
	// SettingMaxValue is the maximum size of a text, blob or row in bytes. Without this limit, a node with less memory
	// would fail to apply entries that others can apply. The default is 30,000,000, which fits into one frame to a
	// client.
	SettingMaxValue = "sql.max_value_bytes"
	// SettingMaxResult is the maximum total size of the rows that the statements of a script return, in bytes. Every
	// node has them in memory while it applies the entry. The default is 32 MiB.
	SettingMaxResult = "sql.max_result_bytes"
	// SettingMaxStatement is the maximum length of an SQL statement in bytes. A text with several statements may be
	// longer. The default is 32 MiB, the maximum length of a frame from a client.
	SettingMaxStatement = "sql.max_statement_bytes"
	// SettingMaxParameters is the maximum number of a parameter in a statement. The default is that of SQLite, 32,766.
	SettingMaxParameters = "sql.max_parameters"
	// SettingTransactions is the kind of transaction that a plain BEGIN begins: exclusive (default) or concurrent.
	// With always-concurrent, all are concurrent that do not ask to be exclusive, also those of BEGIN IMMEDIATE.
	SettingTransactions = "sql.transactions"
	// SettingTransactionTime is how long a transaction may hold the write lock if other writers wait, and
	// SettingReaderTimeout is the maximum duration of a read. Each is a duration, or node (default), with which every
	// node uses its own configuration.
	SettingTransactionTime = "sql.transaction_time"
	SettingReaderTimeout   = "sql.reader_timeout"
	// SettingTargetVoters is the number of voters that the leader maintains by promoting learners and replacing
	// unreachable voters. The default 0 promotes every learner that did not join with --learner, and replaces no voter.
	SettingTargetVoters = "cluster.target_voters"
	// SettingLearnerRole is the highest role of clients that are connected to a learner, regardless of their own role:
	// read, write (default) or admin. A learner may be in a less trusted place than the voters. The default limits
	// only the requests that the learner relays.
	SettingLearnerRole = "cluster.learner_role"
	// SettingReplaceAfter is the time after which an unreachable voter is replaced. It has no effect without a target.
	// The default is 10m.
	SettingReplaceAfter = "cluster.replace_after"
	// SettingRemoveLearnersAfter is the time after which the leader removes an absent learner, or off (default).
	SettingRemoveLearnersAfter = "cluster.remove_learners_after"
	// SettingLeaders contains the names or IDs of the preferred leaders, the best one first, separated by commas. The
	// default is empty: every voter is as good as another.
	SettingLeaders = "cluster.leaders"
	// SettingUpgrade determines who changes the execution version when all nodes contain the next one: auto (default)
	// means the leader, and manual an administrator (rsqld upgrade).
	SettingUpgrade = "cluster.upgrade"
	// SettingVerifyInterval is the time between two comparisons of the content of all nodes: a duration (default 24h),
	// or off.
	SettingVerifyInterval = "cluster.verify_interval"
	// SettingRestoreKey determines whether backups of all databases and the archive get the key with which a restored
	// cluster keeps the tokens valid: on (default) or off.
	SettingRestoreKey = "cluster.restore_key"

	// SettingKeepChanges is how long all nodes keep the changes of rows for the change feed: off (default) or a
	// duration. Nodes record the changes of the entries after the one that enables it.
	SettingKeepChanges = "changes.keep"

	// SettingMaxDatabases is the maximum number of named databases. The default is 1,000.
	SettingMaxDatabases = "databases.max"
	// SettingDatabaseBytes is the maximum size in bytes of each database that has no limit of its own, or off
	// (default).
	SettingDatabaseBytes = "databases.max_bytes"

	upgradeAuto, UpgradeManual = "auto", "manual"

	transactionsExclusive, transactionsConcurrent = "exclusive", "concurrent"
	// AlwaysConcurrent is a value of SettingTransactions.
	AlwaysConcurrent = "always-concurrent"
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

// SettingDefaults contains all settings and their defaults.
var SettingDefaults = map[string]string{
	SettingForeignKeys:         "on",
	SettingRecursiveTriggers:   "off",
	SettingLikeBlobs:           "off",
	SettingQuotedStrings:       "on",
	SettingLongJobs:            "on",
	SettingMaxRows:             "10000000",
	SettingMaxSteps:            "150000000",
	SettingMaxBytes:            "4294967296",
	SettingLightSteps:          "2000000",
	SettingLightRows:           "20000",
	SettingLightBytes:          "33554432",
	SettingMaxValue:            "30000000",
	SettingMaxResult:           "33554432",
	SettingMaxStatement:        "33554432",
	SettingMaxParameters:       "32766",
	SettingTransactions:        transactionsExclusive,
	SettingTransactionTime:     LimitOfNode,
	SettingReaderTimeout:       LimitOfNode,
	SettingTargetVoters:        "0",
	SettingReplaceAfter:        "10m",
	SettingLearnerRole:         "write",
	SettingRemoveLearnersAfter: "off",
	SettingLeaders:             "",
	SettingUpgrade:             upgradeAuto,
	SettingVerifyInterval:      "24h",
	SettingRestoreKey:          "on",
	SettingKeepChanges:         "off",
	SettingMaxDatabases:        "1000",
	SettingDatabaseBytes:       "off",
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
	leastReplaceAfter                  = time.Second
	leastAbsence                       = time.Second
	leastVerifyInterval                = time.Second
	leastTimeLimit                     = 100 * time.Millisecond
	leastKeepChanges                   = time.Minute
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
	s := Settings{
		LearnerRoleSet: values[SettingLearnerRole] != "", MaxRowsSet: values[SettingMaxRows] != "",
		MaxStepsSet: values[SettingMaxSteps] != "", MaxBytesSet: values[SettingMaxBytes] != "",
	}
	all := WithDefaults(values)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if err := s.parse(name, all[name]); err != nil {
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

func (s *Settings) parse(name, value string) (err error) {
	switch name {
	case SettingForeignKeys:
		s.ForeignKeys, err = parseSwitch(value)
	case SettingRecursiveTriggers:
		s.RecursiveTriggers, err = parseSwitch(value)
	case SettingLikeBlobs:
		s.Defaults.LikeBlobs, err = parseSwitch(value)
	case SettingQuotedStrings:
		_, err = parseSwitch(value)
		s.Defaults.NoQuotedStrings = value == "off"
	case SettingLongJobs: // no entry depends on it
		_, err = parseSwitch(value)
	case SettingMaxRows:
		s.MaxRows, err = parseLimit(value, 1, unbounded)
	case SettingMaxSteps:
		s.MaxSteps, err = parseLimit(value, StepsPerTick, unbounded)
	case SettingMaxBytes:
		s.MaxBytes, err = parseLimit(value, LargestValue, unbounded)
	case SettingLightSteps:
		s.Light.Steps, err = parseLimit(value, LeastLightSteps, unbounded)
	case SettingLightRows:
		s.Light.Rows, err = parseLimit(value, 1, unbounded)
	case SettingLightBytes:
		s.Light.Bytes, err = parseLimit(value, 1, unbounded)
	case SettingMaxValue:
		s.MaxValue, err = parseLimit(value, LeastValue, LargestValue)
	case SettingMaxResult:
		s.MaxResult, err = parseLimit(value, MaxResultBytes, LargestValue)
	case SettingMaxStatement:
		s.MaxStatement, err = parseLimit(value, LeastStatement, LargestStatement)
	case SettingMaxParameters:
		s.maxParameters, err = parseLimit(value, LeastParameters, LargestParameters)
	case SettingTransactions:
		s.AlwaysConcurrent = value == AlwaysConcurrent
		s.ConcurrentTransactions = value == transactionsConcurrent || s.AlwaysConcurrent
		if !s.ConcurrentTransactions && value != transactionsExclusive {
			err = fmt.Errorf("%q is none of exclusive, concurrent and always-concurrent", value)
		}
	case SettingTransactionTime:
		s.TransactionTime, err = parseDurationOr(LimitOfNode, value, leastTimeLimit)
	case SettingReaderTimeout:
		s.ReaderTimeout, err = parseDurationOr(LimitOfNode, value, leastTimeLimit)
	case SettingTargetVoters:
		s.TargetVoters, err = parseLimit(value, 0, LargestTarget)
	case SettingReplaceAfter:
		s.ReplaceAfter, err = parseDuration(value, leastReplaceAfter)
	case SettingLearnerRole:
		s.LearnerRole, err = parseRole(value)
	case SettingRemoveLearnersAfter:
		s.RemoveLearnersAfter, err = parseDurationOr("off", value, leastAbsence)
	case SettingLeaders:
		s.Leaders, err = parseNames(value)
	case SettingUpgrade:
		s.ManualUpgrade = value == UpgradeManual
		if value != upgradeAuto && value != UpgradeManual {
			err = fmt.Errorf("%q is neither auto nor manual", value)
		}
	case SettingVerifyInterval:
		s.VerifyInterval, err = parseDurationOr("off", value, leastVerifyInterval)
	case SettingRestoreKey:
		s.RestoreKey, err = parseSwitch(value)
	case SettingKeepChanges:
		s.KeepChanges, err = parseDurationOr("off", value, leastKeepChanges)
	case SettingMaxDatabases:
		s.MaxDatabases, err = parseLimit(value, 0, MostDatabases)
	case SettingDatabaseBytes:
		if value != "off" {
			s.DatabaseBytes, err = parseLimit(value, LeastDatabaseBytes, unbounded)
		}
	default:
		if _, ok := DatabaseOfSetting(name); ok {
			return errors.New("a new cluster has no settings of single databases: use `rsqld set` when it runs")
		}
		known := strings.Join(slices.Sorted(maps.Keys(SettingDefaults)), ", ")
		err = fmt.Errorf("there is no such setting; known are %s", known)
	}
	return err
}

func parseSwitch(value string) (bool, error) {
	switch value {
	case "on":
		return true, nil
	case "off":
		return false, nil
	}
	return false, fmt.Errorf("%q is neither on nor off", value)
}

func parseRole(value string) (uint8, error) {
	if i := slices.Index([]string{"read", "write", "admin"}, value); i >= 0 {
		return uint8(i + RoleRead), nil
	}
	return 0, fmt.Errorf("%q is none of read, write and admin", value)
}

// parseNames checks a list of nodes, and returns it without spaces around its commas.
func parseNames(value string) (string, error) {
	if value == "" {
		return "", nil
	}
	names := strings.Split(value, ",")
	if len(names) > raft.MaxMembers {
		return "", fmt.Errorf("%d names are too many: a cluster has at most %d members", len(names), raft.MaxMembers)
	}
	for i := range names {
		names[i] = strings.Trim(names[i], " ")
		switch {
		case names[i] == "":
			return "", fmt.Errorf("%q contains an empty name: write n1,n2", value)
		case slices.Contains(names[:i], names[i]):
			return "", fmt.Errorf("%q contains %q twice: name each node once", value, names[i])
		}
	}
	return strings.Join(names, ","), nil
}

func parseLimit(value string, least, largest int64) (int64, error) {
	n, err := strconv.ParseInt(value, 10, 64)
	switch {
	case err == nil && least <= n && n <= largest:
		return n, nil
	case largest == unbounded:
		return 0, fmt.Errorf("%q is not a whole number of at least %d", value, least)
	}
	return 0, fmt.Errorf("%q is not a whole number from %d to %d", value, least, largest)
}

func parseDuration(value string, least time.Duration) (time.Duration, error) {
	d, err := time.ParseDuration(value)
	if err != nil || d < least {
		return 0, fmt.Errorf("%q is not a duration of at least %v: write 90s, 10m or 1h30m", value, least)
	}
	return d, nil
}

// parseDurationOr parses a duration, or a word that stands for 0.
func parseDurationOr(word, value string, least time.Duration) (time.Duration, error) {
	if value == word {
		return 0, nil
	}
	d, err := parseDuration(value, least)
	if err != nil {
		return 0, fmt.Errorf("%w, or %s", err, word)
	}
	return d, nil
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
