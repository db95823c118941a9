package command

import (
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The formats of commands that this program writes and executes.
const (
	// FirstVersion is the format that every program executes.
	FirstVersion = 1
	// Version is the newest format.
	Version = 6
)

// LeastVersion returns the lowest format that has all fields of a command. A leader writes this one, so that earlier programs
// can execute all commands that do not need a later one. Format 2 adds SessionValues.legacy_alter_table, Transaction.chain and
// databases. Format 3 adds ResetDatabase, unfinished databases and SetPredecessors. Format 4 adds Verdict, Failure,
// Rehearsed, the keys of random numbers, SessionValues.switches and SessionValues.defer_foreign_keys. Format 5 adds
// FinishDatabase.settings, and format 6 Step.uuid_time.
func LeastVersion(c *commandpb.Command) uint32 {
	for _, step := range c.GetTransaction().GetSteps() {
		if step.GetUuidTime() != 0 {
			return 6
		}
	}
	if len(c.GetFinishDatabase().GetSettings()) > 0 {
		return 5
	}
	if c.GetVerdict() != nil || c.GetFailure() != nil || c.GetRehearsed() != nil || hasKey(c) ||
		c.GetSessionValues().GetDeferForeignKeys() ||
		c.GetSessionValues().GetSwitches() != 0 || len(c.GetScript().GetReservations()) > 0 {
		return 4
	}
	if c.GetResetDatabase() != nil || c.GetCreateDatabase().GetUnfinished() || c.GetFinishDatabase() != nil ||
		c.GetSetPredecessors() != nil {
		return 3
	}
	if t := c.GetTransaction(); t != nil && t.Chain != nil || c.GetSessionValues().GetLegacyAlterTable() || UsesDatabases(c) {
		return 2
	}
	return FirstVersion
}

func hasKey(c *commandpb.Command) bool {
	s, t := c.GetScript(), c.GetTransaction()
	return s.GetKeyLow()|s.GetKeyHigh()|t.GetKeyLow()|t.GetKeyHigh() != 0
}

// UsesDatabases reports whether a command changes a named database or the catalog of databases.
func UsesDatabases(c *commandpb.Command) bool { return c.GetDatabase() != 0 || ChangesCatalog(c) }

// ChangesCatalog reports whether a command creates, finishes, drops, resets or limits a database, or binds a user to one.
func ChangesCatalog(c *commandpb.Command) bool {
	switch body := c.GetBody().(type) {
	case *commandpb.Command_CreateDatabase, *commandpb.Command_DropDatabase, *commandpb.Command_LimitDatabase,
		*commandpb.Command_ResetDatabase, *commandpb.Command_FinishDatabase:
		return true
	case *commandpb.Command_SetUser:
		return body.SetUser.GetUser().GetDatabase() != ""
	}
	return false
}

// ErrMalformed is wrapped by errors of Encode and Decode about the structure of a command.
var ErrMalformed = errors.New("malformed command")

// ErrTooLarge is wrapped by errors about a command that exceeds a limit of this package.
var ErrTooLarge = errors.New("command too large")

// VersionError is returned for a command with an unknown version.
type VersionError struct {
	// Version is the version of the command. It is zero or greater than the constant Version.
	Version uint32
}

func (e *VersionError) Error() string {
	if e.Version == 0 {
		return fmt.Sprintf("the command has no version: the entry was not written by rsqld (known versions: 1 to %d)", Version)
	}
	return fmt.Sprintf("the command has version %d, but this node knows versions up to %d: upgrade it to the version of the leader", e.Version, Version)
}

// Encode returns the data of a log entry for a command. Equal commands give equal data. The caller must set the
// version, see LeastVersion.
//
// Every error is a *VersionError or wraps ErrMalformed or ErrTooLarge. Decode accepts everything that Encode accepts.
func Encode(c *commandpb.Command) ([]byte, error) {
	if err := check(c); err != nil {
		return nil, fmt.Errorf("encoding a command: %w", err)
	}
	data, err := marshal(c)
	if err != nil { // the only cause is a string with invalid UTF-8
		return nil, fmt.Errorf("encoding a command: %w: %w", ErrMalformed, err)
	}
	if len(data) > MaxBytes {
		return nil, fmt.Errorf("encoding a command: %w", tooLarge("bytes", len(data), MaxBytes))
	}
	return data, nil
}

// Decode returns the command in data, and keeps no reference to data. Every error is a *VersionError or wraps
// ErrMalformed or ErrTooLarge.
func Decode(data []byte) (*commandpb.Command, error) {
	if len(data) > MaxBytes {
		return nil, fmt.Errorf("decoding a command: %w", tooLarge("bytes", len(data), MaxBytes))
	}
	c := new(commandpb.Command)
	if err := unmarshal(data, c); err != nil {
		return nil, fmt.Errorf("decoding a command: %w: %w", ErrMalformed, err)
	}
	if err := check(c); err != nil {
		return nil, fmt.Errorf("decoding a command: %w", err)
	}
	return c, nil
}

// marshal encodes a script with the code of vtprotobuf, which needs no reflection, and other commands with package proto.
func marshal(c *commandpb.Command) ([]byte, error) {
	if isValidScript(c) {
		return c.MarshalVT()
	}
	return proto.MarshalOptions{Deterministic: true}.Marshal(c)
}

// unmarshal is the inverse of marshal. Other commands than scripts and transactions are decoded twice, unless they are large.
func unmarshal(data []byte, c *commandpb.Command) error {
	const large = 16 << 10
	if len(data) < large && c.UnmarshalVT(data) == nil && (isValidScript(c) || isValidTransaction(c)) {
		return nil
	}
	return proto.Unmarshal(data, c)
}

// isValidScript reports whether c is a script whose strings are UTF-8. The code of vtprotobuf does not check them.
func isValidScript(c *commandpb.Command) bool {
	return c.GetScript() != nil && !slices.ContainsFunc(c.GetScript().Statements, hasInvalidText)
}

// isValidTransaction is isValidScript for a transaction.
func isValidTransaction(c *commandpb.Command) bool {
	return c.GetTransaction() != nil && !slices.ContainsFunc(c.GetTransaction().Steps, func(s *commandpb.Step) bool {
		return hasInvalidText(s.GetStatement()) || isInvalid(s.GetSavepoint()+s.GetRelease()+s.GetRollbackTo())
	})
}

func hasInvalidText(s *sqlpb.Statement) bool {
	return isInvalid(s.GetSql()) || slices.ContainsFunc(s.GetNames(), isInvalid)
}

func isInvalid(text string) bool { return !utf8.ValidString(text) }
