package txn

import (
	"fmt"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// stepOverhead is an upper limit for the size of the fields of a step that are set after its execution.
const stepOverhead = 64

// recording contains the statements of a transaction so far. Restoring a copy takes the later ones back.
type recording struct {
	// steps will be the entry. bytes is their approximate size there, and savepoints are those that they have left
	// open.
	steps      []*commandpb.Step
	bytes      int
	savepoints savepoints
	readSet    readSet
	// derived has a bit for each tree in which a write has stored the time, or values from other rows. A replay can
	// store other values there, although nobody else has changed a page of that tree.
	derived uint64
}

// checkSize returns an error if the entry has no room for a step.
func (r *recording) checkSize(step *commandpb.Step) error {
	if r.bytes+step.SizeVT()+stepOverhead > command.MaxBytes-stepOverhead {
		return model.TooLarge("log.max_entry", command.MaxBytes, "bytes of statements and arguments in one transaction")
	}
	if len(r.steps) >= command.MaxStatements {
		return fmt.Errorf("%w; to load rows, put 1,000 into each INSERT",
			model.TooLarge("max_statements", command.MaxStatements, "statements that write in one transaction"))
	}
	return nil
}

// record adds a step of the entry.
func (r *recording) record(o observed) {
	r.readSet.add(o)
	r.bytes += o.SizeVT() + stepOverhead
	r.steps = append(r.steps, o.Step)
}
