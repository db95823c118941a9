package survey

import "github.com/rsqld/rsqld/db/control"

// Check is the name of a health check. Alerts and scripts select by it, so a released name stays.
type Check string

// Checks contains all health checks, the most urgent ones first.
var Checks []Check

// The health checks. docs/metrics.md describes them, and TestHealthChecks in testcluster/internal/nodes causes their faults.
var (
	Quorum            = declare("quorum")
	Leader            = declare("leader")
	Unreachable       = declare("unreachable")
	Stalled           = declare("stalled")
	Disk              = declare("disk")
	Blocked           = declare("blocked")
	Clock             = declare("clock")
	FailingEntry      = declare("failing_entry")
	Damaged           = declare("damaged")
	Disputed          = declare("disputed")
	ShortLog          = declare("short_log")
	NotReady          = declare("not_ready")
	Link              = declare("link")
	SharedAddress     = declare("shared_address")
	OtherCluster      = declare("other_cluster")
	WrongResults      = declare("wrong_results")
	LostWrites        = declare("lost_writes")
	Differs           = declare("differs")
	NotCompared       = declare("not_compared")
	Certificate       = declare("certificate")
	HTTPCertificate   = declare("http_certificate")
	HTTPConnections   = declare("http_connections")
	LogOutput         = declare("log_output")
	ArchiveAbsent     = declare("archive_absent")
	ArchiveFailing    = declare("archive_failing")
	ArchiveStalled    = declare("archive_stalled")
	ArchiveBehind     = declare("archive_behind")
	ArchiveIncomplete = declare("archive_incomplete")
	ArchiveGap        = declare("archive_gap")
	ReplacedDisk      = declare("replaced_disk")
	FailedSync        = declare("failed_sync")
	DatabaseSize      = declare("database_size")
	Time              = declare("time")
	Leaders           = declare("leaders")
	Upgrade           = declare("upgrade")
)

// unnamed stands for the checks of a member whose release has no names for them.
const unnamed = "other"

func declare(c Check) Check {
	Checks = append(Checks, c)
	return c
}

// Is reports whether a warning is one of this check.
func (c Check) Is(w control.Warning) bool { return w.Check == string(c) }

// Warn returns the warning of a check, or none if text is empty.
func (c Check) Warn(text, remedy string) []control.Warning { return c.warnOf("", text, remedy) }

func (c Check) warnOf(node, text, remedy string) []control.Warning {
	if text == "" {
		return nil
	}
	return []control.Warning{{Check: string(c), Node: node, Text: text, Remedy: remedy}}
}
