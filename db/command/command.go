package command

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/transport/wire/field"
)

// The formats of commands that this program writes and executes.
const (
	// FirstVersion is the format that every program executes.
	FirstVersion = 1
	// Version is the newest format.
	Version = 2
)

// LeastVersion returns the lowest format that has all fields of a command. A leader writes this one, so that earlier programs
// can execute all commands that do not need a later one. Format 2 adds SessionValues.legacy_alter_table.
func LeastVersion(c *commandpb.Command) uint32 {
	if c.GetSessionValues().GetLegacyAlterTable() {
		return 2
	}
	return FirstVersion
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

// marshal encodes a command. It encodes an ordinary script without the reflection of package proto, with the same result.
func marshal(c *commandpb.Command) ([]byte, error) {
	if script := c.GetScript(); script != nil && c.Budget == nil {
		const commandBytes, statementBytes = 80, 12 // the usual size of everything but texts and arguments
		size := commandBytes
		for _, s := range script.Statements {
			size += statementBytes + len(s.GetSql()) + len(s.GetArgs())
		}
		w := field.Writer{Data: make([]byte, 0, size)}.Varints(1, uint64(c.Version), uint64(c.Time)).Fixed64(3, c.Seed)
		w = w.Bytes(4, c.Session).Varints(5, c.Seq, uint64(c.Part)).Fixed64(7, c.Digest).SessionValues(8, c.SessionValues)
		from := len(w.Data)
		if w = w.Statements(1, script.Statements).Unknown(script).Enclose(10, from).Unknown(c); !w.Invalid {
			return w.Data, nil
		}
	}
	return proto.MarshalOptions{Deterministic: true}.Marshal(c)
}

// Decode returns the command in data, and keeps no reference to data. Every error is a *VersionError or wraps
// ErrMalformed or ErrTooLarge.
func Decode(data []byte) (*commandpb.Command, error) {
	if len(data) > MaxBytes {
		return nil, fmt.Errorf("decoding a command: %w", tooLarge("bytes", len(data), MaxBytes))
	}
	c := new(commandpb.Command)
	if err := proto.Unmarshal(data, c); err != nil {
		return nil, fmt.Errorf("decoding a command: %w: %w", ErrMalformed, err)
	}
	if err := check(c); err != nil {
		return nil, fmt.Errorf("decoding a command: %w", err)
	}
	return c, nil
}
