package engine

import (
	"context"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/db/internal/engine/read"
	"github.com/rsqld/rsqld/db/internal/engine/restorefile"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/internal/size"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

type (
	// Engine is one database on one node.
	Engine = engine.Engine
	// Set contains all databases of a node, and applies the one log to them.
	Set = engine.Set
	// Config contains the options of Open and OpenSet.
	Config = engine.Config
	// Log is the Raft log of a node.
	Log = engine.Log
	// Work describes a running call of Apply.
	Work = engine.Work
	// Delay describes the long entries of all databases since the start of the node.
	Delay = engine.Delay
	// Backup is a plain SQLite database with the content as of one applied index.
	Backup = engine.Backup
	// BackupStage is a stage of a backup.
	BackupStage = engine.BackupStage
	// BackupState is the progress of a backup.
	BackupState = engine.BackupState
	// Export has the content of a backup, but reads the pages of the database instead of a copy.
	Export = engine.Export
	// IncomingCopy is a file that receives the copy of a named database.
	IncomingCopy = engine.IncomingCopy
	// Verification is the outcome of a verification.
	Verification = engine.Verification
	// DoubtError is the error of Apply for an entry whose failure other nodes may or may not share.
	DoubtError = engine.DoubtError
	// OutageError is the error of all uses of a database with an outage.
	OutageError = engine.OutageError
	// Arguments are the arguments shared by the statements of a text.
	Arguments = model.Arguments
	// Chain is a running hash of all results since the first entry: H = mix(H, number, code, changes and last rowid of
	// each statement, seed).
	Chain = model.Chain
	// DatabaseID identifies a database.
	DatabaseID = model.DatabaseID
	// Database is a row of the catalog.
	Database = model.Database
	// PolicyError rejects a statement because its effect could differ between replicas or extend beyond the database.
	PolicyError = model.PolicyError
	// LimitError reports that a statement, an entry or a transaction exceeds a limit.
	LimitError = model.LimitError
	// ArgumentError reports that the arguments do not match the parameters of the statements.
	ArgumentError = model.ArgumentError
	// PanicError is the error of Apply after a panic.
	PanicError = model.PanicError
	// VetoError rejects a rowid after which SQLite would choose a random one, so that replicas would differ.
	VetoError = model.VetoError
	// Job accompanies reads and trials that may take long.
	Job = model.Job
	// Class determines how a statement is executed.
	Class = model.Class
	// Piece is one statement of a text.
	Piece = model.Piece
	// Result is the outcome of a command, for the node that proposed it.
	Result = model.Result
	// StatementResult is the outcome of one statement of a script.
	StatementResult = model.StatementResult
	// Column describes one column of a result.
	Column = model.Column
	// SessionValues are values that SQLite keeps for each connection, and rsqld for each session.
	SessionValues = model.SessionValues
	// RecalledError is a stored error of this package.
	RecalledError = model.RecalledError
	// Version is an execution version that the program contains.
	Version = model.Version
	// Authority is a certificate authority of the cluster.
	Authority = system.Authority
	// Token is the stored part of a join token.
	Token = system.Token
	// Member is a node that a token admitted and that was not removed.
	Member = system.Member
	// FormatError reports that the internal tables of a database have another format than FormatVersion and
	// CatalogFormat.
	FormatError = system.FormatError
	// Upload describes the uploaded file.
	Upload = system.Upload
	// User is a user who may open sessions.
	User = system.User
	// UserToken is the stored part of a user's token.
	UserToken = system.UserToken
	// Users contains all users and their tokens.
	Users = system.Users
	// Trial is the outcome of a script that was executed on an overlay.
	Trial = writer.Trial
	// Restorable describes a file that can replace the database of a cluster.
	Restorable = restorefile.Restorable
	// RestoreOptions are the options of [RestoreOptions.Prepare].
	RestoreOptions = restorefile.RestoreOptions
	// Pin is a snapshot of the database for a read-only transaction.
	Pin = read.Pin
	// Sink receives the rows of a read.
	Sink = read.Sink
	// QueryDone describes a completed read.
	QueryDone = read.QueryDone
	// Spool contains the rows of a statement in a transaction.
	Spool = read.Spool
	// Pending is an entry that this node has proposed as the leader and not applied yet.
	Pending = txn.Pending
	// StepOptions are the options of a statement in a transaction.
	StepOptions = txn.StepOptions
	// Transaction is an interactive transaction.
	Transaction = txn.Transaction
	// StepResult is the outcome of one statement of a transaction.
	StepResult = txn.StepResult
)

// Errors for errors.Is.
var (
	ErrAbandoned            = model.ErrAbandoned
	ErrAuthority            = model.ErrAuthority
	ErrBackupDamaged        = files.ErrBackupDamaged
	ErrBackupSpace          = files.ErrBackupSpace
	ErrBootstrapped         = model.ErrBootstrapped
	ErrClosed               = model.ErrClosed
	ErrConflict             = txn.ErrConflict
	ErrDatabaseExists       = model.ErrDatabaseExists
	ErrHeavy                = model.ErrHeavy
	ErrIncompatible         = engine.ErrIncompatible
	ErrLingers              = read.ErrLingers
	ErrMemberKey            = model.ErrMemberKey
	ErrMemberName           = model.ErrMemberName
	ErrMemberRemoved        = model.ErrMemberRemoved
	ErrMemberUnknown        = model.ErrMemberUnknown
	ErrNoDatabase           = model.ErrNoDatabase
	ErrNoUpload             = model.ErrNoUpload
	ErrNotBootstrapped      = model.ErrNotBootstrapped
	ErrNotRead              = model.ErrNotRead
	ErrNotRestorable        = model.ErrNotRestorable
	ErrNumberUsed           = system.ErrNumberUsed
	ErrOvertaken            = txn.ErrOvertaken
	ErrPinTimeout           = read.ErrPinTimeout
	ErrQuarantined          = engine.ErrQuarantined
	ErrReaderTimeout        = model.ErrReaderTimeout
	ErrReadersBusy          = read.ErrReadersBusy
	ErrReplaying            = engine.ErrReplaying
	ErrResultGone           = system.ErrResultGone
	ErrRotating             = model.ErrRotating
	ErrSessionAhead         = system.ErrSessionAhead
	ErrSessionExpired       = system.ErrSessionExpired
	ErrSessionOrder         = system.ErrSessionOrder
	ErrSeveral              = model.ErrSeveral
	ErrStepDiffers          = model.ErrStepDiffers
	ErrSwitched             = model.ErrSwitched
	ErrTempSpace            = files.ErrTempSpace
	ErrTokenExists          = model.ErrTokenExists
	ErrTokenExpired         = model.ErrTokenExpired
	ErrTokenLearner         = model.ErrTokenLearner
	ErrTokenUnknown         = model.ErrTokenUnknown
	ErrTokenUsed            = model.ErrTokenUsed
	ErrTooManyTokens        = model.ErrTooManyTokens
	ErrTransactionOpen      = txn.ErrTransactionOpen
	ErrTransactionOver      = model.ErrTransactionOver
	ErrTrialSpace           = files.ErrTrialSpace
	ErrTrialTimeout         = engine.ErrTrialTimeout
	ErrUpgrade              = model.ErrUpgrade
	ErrUploading            = model.ErrUploading
	ErrUserExists           = model.ErrUserExists
	ErrUserUnknown          = model.ErrUserUnknown
	ErrVacuum               = model.ErrVacuum
	ErrVerificationReplaced = engine.ErrVerificationReplaced
	ErrVerificationUnknown  = engine.ErrVerificationUnknown
	ErrVersion              = model.ErrVersion
)

// The names of the settings of the cluster. docs/reference.md describes them.
const (
	SettingForeignKeys       = model.SettingForeignKeys
	SettingRecursiveTriggers = model.SettingRecursiveTriggers
	SettingMaxRows           = model.SettingMaxRows
	SettingMaxSteps          = model.SettingMaxSteps
	SettingMaxBytes          = model.SettingMaxBytes
	SettingLightSteps        = model.SettingLightSteps
	SettingLightRows         = model.SettingLightRows
	SettingLightBytes        = model.SettingLightBytes
	SettingMaxValue          = model.SettingMaxValue
	SettingMaxResult         = model.SettingMaxResult
	SettingMaxStatement      = model.SettingMaxStatement
	SettingMaxParameters     = model.SettingMaxParameters
	SettingTransactions      = model.SettingTransactions
	SettingTransactionTime   = model.SettingTransactionTime
	SettingReaderTimeout     = model.SettingReaderTimeout
	SettingTargetVoters      = model.SettingTargetVoters
	SettingLearnerRole       = model.SettingLearnerRole
	SettingReplaceAfter      = model.SettingReplaceAfter
	SettingLeaders           = model.SettingLeaders
	SettingUpgrade           = model.SettingUpgrade
	SettingVerifyInterval    = model.SettingVerifyInterval
	SettingKeepChanges       = model.SettingKeepChanges
	SettingMaxDatabases      = model.SettingMaxDatabases
	SettingDatabaseBytes     = model.SettingDatabaseBytes
)

const (
	DefaultID       = model.DefaultID
	DefaultDatabase = model.DefaultDatabase
	RoleRead        = model.RoleRead
	RoleWrite       = model.RoleWrite
	RoleAdmin       = model.RoleAdmin
	// LongEntryTime is the time after which the execution of entries counts as long.
	LongEntryTime = engine.LongEntryTime
	// MaxTokens is the maximum number of join tokens of a cluster.
	MaxTokens = model.MaxTokens
	// Empty is a text without a statement.
	Empty = model.Empty
	// Read is a statement that changes nothing.
	Read = model.Read
	// Write is a statement that must be replicated by the log.
	Write = model.Write
	// MaxResultBytes is the maximum total size in bytes of the packed rows that are stored with the result of a write,
	// for a client that repeats it.
	MaxResultBytes = model.MaxResultBytes
	// MaxRowBytes is the maximum size of a packed row that can be sent to a client.
	MaxRowBytes = model.MaxRowBytes
	// NewestVersion is the newest execution version.
	NewestVersion = model.NewestVersion
	// SessionLifetime is the maximum time between the creation of a session and its first write, and the minimum time
	// for which the result of its newest write is kept.
	SessionLifetime  = system.SessionLifetime
	StandingLifetime = system.StandingLifetime
	StandingVoters   = system.StandingVoters
	// FormatVersion is that of a new cluster.
	FormatVersion = system.FormatVersion
	// CatalogFormat is that of all files of a cluster from its first entry about databases on.
	CatalogFormat = system.CatalogFormat
	// FirstAdmin is the name of the user that is created with the cluster.
	FirstAdmin = system.FirstAdmin
	// MaxSpoolBytes is the maximum number of bytes of rows that a statement in a transaction may return
	// (sql.max_spool).
	MaxSpoolBytes = read.MaxSpoolBytes
)

// The stages of a backup, in their order.
const (
	BackupCopying  = engine.BackupCopying
	BackupCleaning = engine.BackupCleaning
	BackupChecking = engine.BackupChecking
	BackupReady    = engine.BackupReady
)

// Defaults of a Config.
const (
	DefaultMaxReaders    = engine.DefaultMaxReaders
	DefaultReaderTimeout = engine.DefaultReaderTimeout
	DefaultReserve       = engine.DefaultReserve
	DefaultMaxOpen       = engine.DefaultMaxOpen
	DefaultMaxTempBytes  = engine.DefaultMaxTempBytes
)

// Open creates or opens the database in a directory. The caller must close the Engine.
func Open(config Config) (*Engine, error) { return engine.Open(config) }

// OpenSet creates or opens the databases in a directory. The caller must close the Set.
func OpenSet(config Config) (*Set, error) { return engine.OpenSet(config) }

// ParseSize returns the bytes of a size as settings have it, such as 512MiB or 1.5GB. 1GB is the same as 1GiB.
func ParseSize(text string) (int64, error) { return size.Parse(text) }

// ParseSizeLimit is ParseSize for a positive size. It returns 0 for the word off.
func ParseSizeLimit(text string) (int64, error) { return size.ParseLimit(text) }

// NewArguments returns the arguments of a text. If a name occurs twice, the last value applies. A malformed row causes
// an error when a statement takes arguments from it.
func NewArguments(s *sqlpb.Statement) Arguments { return model.NewArguments(s) }

// UnlimitedBudget returns a budget for an entry that is bounded only by the settings sql.max_*.
func UnlimitedBudget() *commandpb.Budget { return model.UnlimitedBudget() }

// CheckDatabaseName returns an error if no database can have the name.
func CheckDatabaseName(name string) error { return model.CheckDatabaseName(name) }

// SettingsOf returns the names of all settings that a database can have.
func SettingsOf(database string) (names []string) { return model.SettingsOf(database) }

// CopySettings returns the settings that the database from has among values, under the name of the database to.
func CopySettings(values map[string]string, from, to string) map[string]string {
	return model.CopySettings(values, from, to)
}

// ForeignKeysSetting returns the name of the setting that overrides SettingForeignKeys in a database.
func ForeignKeysSetting(database string) string { return model.ForeignKeysSetting(database) }

// CheckSettingChanges is CheckSettings for a running cluster, which also has settings of single databases. It does not
// check that these databases exist.
func CheckSettingChanges(values map[string]string) error { return model.CheckSettingChanges(values) }

// Damaged reports whether an error of Apply or Base means that the database is damaged, so that it must be replaced by
// another copy. Other errors of the environment can be temporary.
func Damaged(err error) bool { return model.Damaged(err) }

// WithJob returns a context whose reads and trials belong to a job.
func WithJob(ctx context.Context, job *Job) context.Context { return model.WithJob(ctx, job) }

// CheckSettings returns the error that a Bootstrap with these settings would have: an unknown name or a value out of
// range. An empty value means the default.
func CheckSettings(values map[string]string) error { return model.CheckSettings(values) }

// SettingsInBytes returns a copy of settings in which sizes such as 1GiB are plain numbers, and days are hours.
// Commands must contain this form, which all execution versions read.
func SettingsInBytes(values map[string]string) (map[string]string, error) {
	return model.SettingsInBytes(values)
}

// SettingHelp describes a setting for users.
type SettingHelp = model.SettingHelp

// DescribeSettings returns all settings in the order of the manual.
func DescribeSettings() []SettingHelp { return model.DescribeSettings() }

// Abandoned reports whether err is ErrAbandoned or its stored form.
func Abandoned(err error) bool { return model.Abandoned(err) }

// ExceededLimit returns the Setting of a LimitError or of its stored form, and "" for other errors.
func ExceededLimit(err error) string { return model.ExceededLimit(err) }

// Newest returns the newest version.
func Newest() Version { return model.Newest() }

// Versions returns the versions of a program that names the given ones, or the newest if there are none. It adds the
// earlier versions that use the newest SQLite, because a program must open what its earlier builds have stored. An
// earlier version with another SQLite becomes version 1, because programs that bring one have numbered it
// NewestVersion-1.
func Versions(named []Version) []Version { return model.Versions(named) }

// Expensive reports whether SQLite may need more than 0.1 s for work of a text that no budget counts: a statement is
// long, maintains a full-text index, or is an ALTER TABLE, for which SQLite compiles all views and triggers.
func Expensive(text string) bool { return policy.Expensive(text) }

// OnlyDeletes reports whether the statements of a script or a transaction only delete or read, apart from what their
// triggers do. Such a command may exceed the limit of its database and use the reserve of the disks. Results of entries
// depend on this function.
func OnlyDeletes(c *commandpb.Command) bool { return policy.OnlyDeletes(c) }

// Duplicate replaces the databases in directory to by copies of those in directory from. None may be open. After a
// crash, directory to has either the old or the new ones.
func Duplicate(from, to string) error { return files.Duplicate(from, to) }

// DuplicateNamed is Duplicate for one named database. The next OpenSet checks the file, and Set.Repair adds the entries
// that it lacks.
func DuplicateNamed(from, to string, id DatabaseID) error { return files.DuplicateNamed(from, to, id) }

// Check reads all databases in a directory, which must not be open, and returns an error if one is damaged.
func Check(dir string) error { return files.Check(dir) }

// Full reports whether err means that the disk is full.
func Full(err error) bool { return files.Full(err) }

// DiskSpace returns how many bytes this process may still write to the file system of a directory, and the size of the
// file system. Both are 1<<60 if it reports no size.
func DiskSpace(dir string) (free, size int64, err error) { return files.DiskSpace(dir) }

// PrepareRestore is [RestoreOptions.Prepare] with the default options.
func PrepareRestore(ctx context.Context, source, target string) (Restorable, error) {
	return restorefile.PrepareRestore(ctx, source, target)
}
