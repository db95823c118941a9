package report

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/metric"
	"github.com/rsqld/rsqld/db/internal/node/measure"
)

// MaxBytes returns the maximum size that applies to a database, or 0 if it has none.
func (rp *Reporter) MaxBytes(d model.Database) int64 {
	return cmp.Or(d.MaxBytes, rp.engine.DatabaseMaxBytes())
}

// Bytes returns the size of a database that its limit applies to. For one that cannot be read, it returns the size of its files.
func (rp *Reporter) Bytes(id model.DatabaseID) int64 {
	bytes, err := rp.databases.LimitedSize(id)
	if err != nil { // reads of the database report the cause
		return rp.databases.SizeOf(id)
	}
	return bytes
}

// DamagedDatabases returns the names of the named databases that are known to be damaged on this node.
func (rp *Reporter) DamagedDatabases() (names []string) {
	for _, d := range rp.databases.DamagedDatabases() {
		names = append(names, d.Name)
	}
	return names
}

// databaseMetrics returns the metrics of the databases.
func (rp *Reporter) databaseMetrics() []metric.Family {
	sizes := metric.Family{Name: "rsqld_database_bytes", Kind: metric.Gauge, Labels: []string{"database"},
		Help: "Size of the tables and indexes of each database, to which its limit applies."}
	files := metric.Family{Name: "rsqld_database_file_bytes", Kind: metric.Gauge, Labels: []string{"database"},
		Help: "Size of the files of each database, including free pages and the write-ahead log."}
	limits := metric.Family{Name: "rsqld_database_max_bytes", Kind: metric.Gauge, Labels: []string{"database"},
		Help: "Maximum size of each database that has one."}
	all := rp.databases.Databases()
	for _, d := range all {
		sizes.Values = append(sizes.Values, metric.Value{Labels: []string{d.Name}, Number: float64(rp.Bytes(d.ID))})
		files.Values = append(files.Values, metric.Value{Labels: []string{d.Name}, Number: float64(rp.databases.SizeOf(d.ID))})
		if most := rp.MaxBytes(d); most > 0 {
			limits.Values = append(limits.Values, metric.Value{Labels: []string{d.Name}, Number: float64(most)})
		}
	}
	return []metric.Family{
		measure.Gauge("rsqld_databases", "Databases of the cluster, including default.", float64(len(all))),
		measure.Gauge("rsqld_open_databases", "Databases whose files are open on this node.", float64(len(rp.databases.Awake()))),
		measure.Gauge("rsqld_damaged_databases", "Named databases that are known to be damaged on this node.", float64(len(rp.DamagedDatabases()))),
		sizes, files, limits,
	}
}

// busiest is the number of databases whose load the metrics contain.
const busiest = 20

// loadMetrics returns the metrics of the databases that have taken the most time on this node.
func loadMetrics(all []model.Database, work map[model.DatabaseID]measure.Work) []metric.Family {
	counter := func(name, help string) metric.Family {
		return metric.Family{Name: name, Kind: metric.Counter, Labels: []string{"database"}, Help: help}
	}
	seconds := counter("rsqld_database_seconds_total", fmt.Sprintf("Time in which this node has executed requests, for the %d databases with the most.", busiest))
	reads := counter("rsqld_database_reads_total", "Reads that this node has executed in these databases.")
	writes := counter("rsqld_database_writes_total", "Writes that this node has executed in these databases as the leader.")
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b model.Database) int { return cmp.Compare(work[b.ID].Time, work[a.ID].Time) })
	for _, d := range all[:min(len(all), busiest)] {
		w, labels := work[d.ID], []string{d.Name}
		seconds.Values = append(seconds.Values, metric.Value{Labels: labels, Number: w.Time.Seconds()})
		reads.Values = append(reads.Values, metric.Value{Labels: labels, Number: float64(w.Reads)})
		writes.Values = append(writes.Values, metric.Value{Labels: labels, Number: float64(w.Writes)})
	}
	return []metric.Family{seconds, reads, writes}
}
