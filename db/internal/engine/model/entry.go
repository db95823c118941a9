package model

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Entry is an entry with its decoded data.
type Entry struct {
	raft.Entry
	Command       *commandpb.Command // nil unless the kind is command
	Configuration raft.Configuration
	// Age is the age of the cluster after the entry if a Set has derived it from the entries of all databases, or 0.
	Age int64
}

// Database returns the database that the entry changes.
func (d *Entry) Database() DatabaseID { return DatabaseID(d.Command.GetDatabase()) }

// Restores returns the first index of the upload that the entry restores, or 0 if it is not a Restore.
func (d *Entry) Restores() raft.Index {
	return raft.Index(d.Command.GetRestore().GetFirst())
}

// ChangesExecution returns the execution version that an entry sets, or nil.
func (d *Entry) ChangesExecution() *sqlpb.Execution {
	switch body := d.Command.GetBody().(type) {
	case *commandpb.Command_Bootstrap:
		return body.Bootstrap.Execution
	case *commandpb.Command_SetExecution:
		return body.SetExecution.Execution
	}
	return nil
}

// Resets reports whether an entry is a ResetDatabase of a database.
func (d *Entry) Resets(id DatabaseID) bool {
	reset := d.Command.GetResetDatabase()
	return reset != nil && DatabaseID(reset.Id) == id
}

// IsBarrier reports whether an entry affects all databases.
func (d *Entry) IsBarrier() bool {
	switch d.Command.GetBody().(type) {
	case *commandpb.Command_ChangeSettings, *commandpb.Command_SetTime, *commandpb.Command_SetExecution:
		return true
	}
	return command.ChangesCatalog(d.Command)
}

// ChangesInheritedOf reports whether an entry may change how the entries of a named database are executed.
func (d *Entry) ChangesInheritedOf(id DatabaseID) bool {
	switch body := d.Command.GetBody().(type) {
	case *commandpb.Command_ChangeSettings, *commandpb.Command_SetTime, *commandpb.Command_SetExecution:
		return true
	case *commandpb.Command_LimitDatabase:
		return DatabaseID(body.LimitDatabase.Id) == id
	case *commandpb.Command_FinishDatabase:
		return DatabaseID(body.FinishDatabase.Id) == id && body.FinishDatabase.ForeignKeys != ""
	}
	return false
}

// HasField reports whether an entry is a command with one of some fields, without decoding it.
func HasField(entry raft.Entry, fields ...protowire.Number) bool {
	for data := entry.Data; entry.Kind == raft.EntryCommand; {
		number, _, length := protowire.ConsumeField(data)
		if length < 0 || slices.Contains(fields, number) {
			return length >= 0
		}
		data = data[length:]
	}
	return false
}

// maxKeptEntries is the maximum capacity of a Decoder between two calls of Apply.
const maxKeptEntries = 4096

// Decoder contains the entries of the running Apply. Its memory is reused.
type Decoder struct {
	Fault   Fault
	decoded []Entry
}

// ErrUndecodable is wrapped by the error of an entry that this program should be able to decode, and cannot.
var ErrUndecodable = errors.New("it cannot be decoded")

// Decode decodes consecutive entries. If this program cannot execute one, Decode returns an error and the entries
// before it, which may be applied. The caller must call Release after using them.
func (x *Decoder) Decode(entries []raft.Entry) ([]Entry, error) {
	x.decoded = x.decoded[:0]
	for i, entry := range entries {
		if err := CheckIndex(entry.ID, entries[0].ID.Index+raft.Index(i)); err != nil {
			return x.decoded, err
		}
		d, err := x.decodeOne(entry)
		if err != nil {
			return x.decoded, fmt.Errorf("entry %v cannot be applied and nothing after it: %w", entry.ID, err)
		}
		x.decoded = append(x.decoded, d)
	}
	return x.decoded, nil
}

func (x *Decoder) decodeOne(entry raft.Entry) (d Entry, err error) {
	defer func() {
		if value := recover(); value != nil {
			err = &PanicError{Entry: entry.ID, Value: value}
		}
		newer, hasVersion := errors.AsType[*command.VersionError](err)
		if err != nil && entry.Kind == raft.EntryCommand && (!hasVersion || newer.Version == 0) {
			err = fmt.Errorf("%w: %w", ErrUndecodable, err)
		}
	}()
	d, err = DecodeEntry(entry)
	if err != nil {
		return d, err
	}
	return d, x.Fault.At(StepDecode, d)
}

// CheckIndex returns an error unless an entry has the index of the next one that must be applied.
func CheckIndex(entry raft.EntryID, next raft.Index) error {
	if entry.Index != next {
		return fmt.Errorf("entry %v cannot be applied: the next index is %d", entry, next)
	}
	return nil
}

// Release makes the memory of the decoded entries available for the next ones.
func (x *Decoder) Release() {
	clear(x.decoded)
	if cap(x.decoded) > maxKeptEntries {
		x.decoded = nil
	}
}

func DecodeEntry(entry raft.Entry) (d Entry, err error) {
	d.Entry = entry
	switch entry.Kind {
	case raft.EntryNoop:
	case raft.EntryConfiguration:
		d.Configuration, err = raft.DecodeConfiguration(entry.Data)
	case raft.EntryCommand:
		d.Command, err = command.Decode(entry.Data)
	default:
		err = fmt.Errorf("this program does not know the kind %v: upgrade this node", entry.Kind)
	}
	return d, err
}
