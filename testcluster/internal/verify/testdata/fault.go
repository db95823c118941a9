package db

import (
	"bytes"
	"errors"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

// failDoomed is the bug that checkVerdict adds to a release.
func failDoomed(step model.Step, entry raft.Entry) error {
	if step == model.StepExecute && bytes.Contains(entry.Data, []byte("doomed")) {
		return errors.New("an unforeseen failure")
	}
	return nil
}
