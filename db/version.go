package db

import (
	"runtime/debug"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// Version is the version of this program.
const Version = "0.13.0"

// PreviousVersion is the release from which a cluster can be upgraded node by node, and to which it can return.
const PreviousVersion = "0.12.0"

// ExecutionVersion is a set of rules for the execution of entries, with the SQLite that executes them. It is the element
// of Config.Versions.
type ExecutionVersion = model.Version

// NewestExecution is the number of the execution version of new clusters.
const NewestExecution = model.NewestVersion

// Fingerprint returns the execution fingerprint of this program on this machine. Nodes with different fingerprints cannot
// use the newest execution version in one cluster, because they could compute different results.
func Fingerprint() [32]byte { return model.ExecutionOf(model.Newest().Execution()).Fingerprint }

// Build returns the prefix of the commit from which this program was built, or "" if it is unknown.
func Build() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, setting := range info.Settings {
		if setting.Key == "vcs.revision" {
			return setting.Value[:min(12, len(setting.Value))]
		}
	}
	return ""
}
