package archive

import (
	"fmt"
	"strconv"
	"strings"
)

// An epoch of an archive contains one history, and the one with the highest number has the newest state. Normally it
// has the name of the cluster's epoch. But a cluster that returns to older disks, or is cloned, begins another history
// without knowing it. That one gets the name NUMBER-from-EPOCH.

const epochSeparator = "-from-"

func epochNumber(epoch string) uint64 {
	digits, _, _ := strings.Cut(epoch, "-")
	n, _ := strconv.ParseUint(digits, 10, 64) // a directory with another name is sorted first
	return n
}

// clusterEpoch returns the epoch of the cluster that has written an epoch of the archive.
func clusterEpoch(epoch string) string {
	if _, own, found := strings.Cut(epoch, epochSeparator); found {
		return own
	}
	return epoch
}

// nextEpoch returns the epoch that a cluster with the epoch own begins after the newest one of an archive.
func nextEpoch(newest, own string) string {
	if epochNumber(own) > epochNumber(newest) {
		return own
	}
	return fmt.Sprint(epochNumber(newest)+1, epochSeparator, own)
}
