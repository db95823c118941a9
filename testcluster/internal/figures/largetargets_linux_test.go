//go:build figures

package figures

import (
	"fmt"
	"os"
	"slices"
	"text/tabwriter"
)

// printTargets compares results with the targets. They are in the order of their sizes.
func printTargets(results []result) error {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\ntarget\tjob\tGB\tmeasured\tat most\t")
	target := func(name string, measure func(result) (value, limit float64, applies bool)) {
		for _, r := range results {
			if value, limit, applies := measure(r); applies {
				verdict := map[bool]string{true: "met", false: "MISSED"}[value <= limit]
				fmt.Fprintf(table, "%s\t%s\t%v\t%.2f\t%.2f\t%s\n", name, r.job, r.size, value, limit, verdict)
			}
		}
	}
	target("WAL in use, MB", func(r result) (float64, float64, bool) {
		if r.baseline == nil {
			return 0, 0, false
		}
		return megabytes(r.wal), 2 * megabytes(r.baseline.wal), true
	})
	target("longest read, ms", func(r result) (float64, float64, bool) {
		if r.baseline == nil {
			return 0, 0, false
		}
		return r.requests.Reads.Milliseconds(1), max(100, 2*r.baseline.requests.Reads.Milliseconds(1)), true
	})
	target("memory, MiB", func(r result) (float64, float64, bool) {
		return mebibytes(r.memory), mebibytes(largeMemory), true
	})
	// Ten times the size may take twelve times the processor time.
	target("processor time, times that of the smallest size", func(r result) (float64, float64, bool) {
		small := results[slices.IndexFunc(results, func(other result) bool { return other.job == r.job })]
		return r.ownCPU.Seconds() / small.ownCPU.Seconds(), 1.2 * r.size / small.size,
			r.size > small.size && small.ownCPU > 0
	})
	target("extra disk at the sender, MB", func(r result) (float64, float64, bool) {
		return megabytes(r.disk), megabytes(r.changed), r.job == "join" || r.job == "archive"
	})
	target("disk, times the database", func(r result) (float64, float64, bool) {
		return float64(r.disk) / float64(r.database), 2.2, r.job == "recover"
	})
	return table.Flush()
}
