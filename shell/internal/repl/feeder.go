package repl

import (
	"cmp"
	"context"
	"errors"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
)

// Limits of one INSERT of an import or a dump.
const (
	importRows   = 500
	importBytes  = 256 << 10
	importParams = 30_000 // SQLite allows 32,766 in one statement
)

// Limits for the weight of a request with several INSERTs.
const (
	// indexedWeight applies to a table with an index. Such a request is a long write.
	indexedWeight = 16 << 20
	// plainWeight applies to other tables, which gain nothing from long writes. It fits into an ordinary log entry.
	plainWeight = 1 << 20
	// leastRowWeight keeps a request of plainWeight below the default of sql.light_rows.
	leastRowWeight = 64
)

// batchFull reports whether an INSERT with a number of rows and bytes has no room for another row.
func batchFull(rows, size, columns int) bool {
	return rows >= importRows || size >= importBytes || (rows+1)*columns > importParams
}

// insertion is one INSERT of a load.
type insertion struct {
	driver.Statement
	// size is that of the values in bytes.
	rows, size int
	// batch contains the rows of an import, and is nil for those of a dump.
	batch *importBatch
}

// weight bounds the bytes that the INSERT takes in a request. It takes about twice as many in memory, where a value may
// also keep the rest of its line.
func (i insertion) weight() int {
	weight := i.size + 8*len(i.Args)
	if i.batch != nil {
		weight = max(weight, int(i.batch.end-i.batch.begin)/2)
	}
	return max(weight, leastRowWeight*i.rows)
}

// feeder sends the rows of a load in their order, in atomic requests. The table therefore always contains the first
// rows. A request has as many INSERTs as its pace allows.
type feeder struct {
	shell *Shell
	pace  *pace
	// inserts is pace.later, for the goroutine that reads.
	inserts atomic.Int64
}

func newFeeder(ctx context.Context, s *Shell) *feeder {
	return &feeder{shell: s, pace: newPace(func() (uint64, bool) { return s.countWrites(ctx) })}
}

// feeding is the load of one table.
type feeding struct {
	// mostWeight bounds a request with several INSERTs. With 0 there is none.
	mostWeight int
	// read passes the INSERTs to emit. It runs in another goroutine, while the cluster executes the request before.
	read func(emit func(insertion) error) error
	// stored receives each INSERT that has succeeded, with the number of rows that it has changed.
	stored func(_ insertion, changed int64)
	// failed receives a request that has failed and is not repeated. The load continues if it returns nil.
	failed func(request []insertion, err error) error
}

func (f *feeder) feed(ctx context.Context, table feeding) error {
	if table.mostWeight > plainWeight {
		// The shell lets its heap grow fivefold between two collections, which is too much with two large requests.
		percent := debug.SetGCPercent(100)
		defer debug.SetGCPercent(percent)
		if 0 <= percent && percent < 100 {
			debug.SetGCPercent(percent)
		}
	}
	f.inserts.Store(int64(f.pace.inserts))
	for group, err := range readAhead(ctx, func(emit func([]insertion) error) error { return f.group(table, emit) }) {
		if err != nil {
			return err
		}
		for len(group) > 0 { // the pace may have changed since the group was read
			done, err := f.send(ctx, table, group[:min(len(group), f.pace.next())])
			if err != nil {
				return err
			}
			group = group[done:]
			f.inserts.Store(int64(f.pace.later()))
		}
	}
	return nil
}

// group passes the INSERTs of each request to emit, also those before a failure.
func (f *feeder) group(table feeding, emit func([]insertion) error) error {
	var group []insertion
	weight := 0
	flush := func() error {
		full := group
		if group, weight = nil, 0; len(full) == 0 {
			return nil
		}
		return emit(full)
	}
	err := table.read(func(next insertion) error {
		if weight+next.weight() > table.mostWeight {
			if err := flush(); err != nil {
				return err
			}
		}
		group, weight = append(group, next), weight+next.weight()
		if weight < table.mostWeight && int64(len(group)) < f.inserts.Load() {
			return nil
		}
		return flush()
	})
	return cmp.Or(flush(), err)
}

// send sends one request, and returns how many of its INSERTs need not be sent again.
func (f *feeder) send(ctx context.Context, table feeding, inserts []insertion) (done int, err error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	began := time.Now()
	changed, index, err := f.shell.change(ctx, requestOf(inserts))
	switch {
	case err == nil:
		for i, insert := range inserts {
			table.stored(insert, changed[i])
		}
		if table.mostWeight > 0 {
			f.pace.succeeded(len(inserts), index, began, time.Now())
		}
		return len(inserts), nil
	case isExecuted(err): // the answer was lost, and the cluster no longer has the counts
		for _, insert := range inserts {
			table.stored(insert, int64(insert.rows))
		}
		return len(inserts), nil
	case len(inserts) > 1 && ctx.Err() == nil && smallerMaySucceed(err):
		f.pace.refused(len(inserts))
		return 0, nil
	}
	return len(inserts), table.failed(inserts, err)
}

func requestOf(inserts []insertion) driver.Request {
	if len(inserts) == 1 {
		return driver.Request{SQL: inserts[0].SQL, Args: inserts[0].Args, Atomic: true}
	}
	request, weight := driver.Request{Atomic: true}, 0
	for _, insert := range inserts {
		request.Statements, weight = append(request.Statements, insert.Statement), weight+insert.weight()
	}
	request.Heavy = weight > plainWeight
	return request
}

func isExecuted(err error) bool {
	failed, is := errors.AsType[*driver.Error](err)
	return is && failed.Class == driver.ClassExecuted
}

// smallerMaySucceed reports whether a request had no effect, because of one of its rows or because of its size.
func smallerMaySucceed(err error) bool {
	refused, is := errors.AsType[*driver.Error](err)
	return exceedsLimit(err) || is && (refused.Class == driver.ClassSQL || refused.Class == driver.ClassDiskFull)
}

// countWrites implements pace.countWrites. A user who is bound to a database does not learn the count. A failure needs
// no report, because it only keeps the requests small.
func (s *Shell) countWrites(ctx context.Context) (count uint64, isKnown bool) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	all, err := control.New(s.Client.Control).Databases(ctx)
	i := slices.IndexFunc(all, func(d control.Database) bool { return d.Name == s.database() })
	if err != nil || i < 0 || all[i].Writes == nil {
		return 0, false
	}
	return uint64(*all[i].Writes), true
}
