package verdict

import (
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

// What a node tells its peers about an entry is one of these, or the extended code of SQLite's error.
const (
	// Executed: the node is past the entry, and knows no verdict on it.
	Executed = 0
	// Panicked and Failed: the entry is in doubt after a panic, or after an error that is not SQLite's.
	Panicked = -1
	Failed   = -2
	// Replaced: the node has executed the replacement.
	Replaced = -3
	// Missed: the node has not executed the entry, and cannot try it, for example because a snapshot has passed it.
	Missed = -4
)

// maxCause is the number of bytes of an error that a Failure repeats.
const maxCause = 500

// Case is an entry that this node cannot execute.
type Case struct {
	Entry    raft.EntryID
	Database model.DatabaseID
	// IsFailure reports that a verdict has replaced the entry, and that the node cannot execute that Failure either.
	IsFailure bool
	// IsKnown reports that a statement has returned a code of SQLite on an intact file, as it does for a wrong index.
	// Plain SQL can cause that, so a majority decides it in any term.
	IsKnown bool
	// replacement is nil if the entry cannot be replaced.
	replacement []byte
}

// NewCase returns the case of an entry, which has no Command if it cannot be decoded. Its client will get the code and
// the cause.
func NewCase(entry model.Entry, extended int, cause string) (_ *Case, err error) {
	of := entry.Command
	c := &Case{Entry: entry.ID, Database: entry.Database(), IsFailure: model.HasField(entry.Entry, failureField)}
	if entry.Kind != raft.EntryCommand || model.HasField(entry.Entry, failureField, verdictField) ||
		of.GetBootstrap() != nil || of.GetRecover() != nil {
		return c, nil
	}
	message := fmt.Sprintf("the nodes cannot execute the request (entry %d), so it has changed nothing: %s",
		entry.ID.Index, strings.ToValidUTF8(cause[:min(len(cause), maxCause)], "\uFFFD"))
	failure := &commandpb.Command{
		Time: of.GetTime(), Seed: of.GetSeed(), Database: of.GetDatabase(),
		Session: of.GetSession(), Seq: of.GetSeq(), Part: of.GetPart(), Digest: of.GetDigest(),
		Body: &commandpb.Command_Failure{Failure: &commandpb.Failure{Extended: int32(extended), Message: message}},
	}
	failure.Version = command.LeastVersion(failure)
	c.replacement, err = command.Encode(failure)
	return c, err
}

// CanFail reports whether a verdict can replace the entry.
func (c *Case) CanFail() bool { return c.replacement != nil }

// Verdict returns the command that replaces the entry. CanFail must be true.
func (c *Case) Verdict() *commandpb.Command {
	return &commandpb.Command{Database: uint64(c.Database), Body: &commandpb.Command_Verdict{
		Verdict: &commandpb.Verdict{Index: uint64(c.Entry.Index), Replacement: c.replacement},
	}}
}
