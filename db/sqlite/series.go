package sqlite

import (
	"cmp"
	"errors"
	"math"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// generate_series(start, stop, step) returns integers, as in the shell sqlite3 (https://sqlite.org/series.html).

const (
	seriesName      = "generate_series"
	seriesTable     = "CREATE TABLE x(value, start HIDDEN, stop HIDDEN, step HIDDEN)"
	seriesArguments = 3
)

// series is a cursor of generate_series(), in C memory.
type series struct {
	_                        lib.Tsqlite3_vtab_cursor
	value, start, stop, step int64
	// last is the final value, and stride the difference between two values, which may wrap around.
	last, stride int64
	ended        bool
	// echoes contains copies of the arguments that differ from these numbers, in a plan with seriesEchoes.
	echoes [seriesArguments]uintptr
}

func (c *Conn) installSeries(o Options) error {
	connect, bestIndex := seriesConnect, seriesBestPlan
	switch {
	case o.ScannedSeries:
		bestIndex = seriesBestIndex
	case o.TypedSeries:
		connect, bestIndex = seriesConnectTyped, seriesBestSearch
	}
	return c.createTableFunction(seriesName, seriesModule, lib.Tsqlite3_module{
		FxConnect: pointer(connect), FxBestIndex: pointer(bestIndex), FxOpen: pointer(seriesOpen),
		FxClose: pointer(seriesClose), FxFilter: pointer(seriesFilter), FxNext: pointer(seriesNext),
		FxEof: pointer(seriesEOF), FxColumn: pointer(seriesColumn), FxRowid: pointer(seriesRowID),
	})
}

func seriesConnect(tls *libc.TLS, db, _ uintptr, _ int32, _, table, _ uintptr) int32 {
	return declareTableFunction(tls, db, table, seriesTable)
}

func seriesBestIndex(tls *libc.TLS, table, plan uintptr) int32 {
	info := at[lib.Tsqlite3_index_info](plan)
	given, usable := passArguments(info, 1, seriesArguments)
	switch {
	case given&1 == 0:
		return connOf(tls).tableResult(seriesName, table, errors.New("it needs a start, as in generate_series(1, 10)"))
	case !usable:
		return lib.SQLITE_CONSTRAINT // SQLite tries another order of the tables
	}
	info.FidxNum, info.FestimatedCost, info.FestimatedRows = given, 1000, 1000
	return lib.SQLITE_OK
}

func seriesOpen(tls *libc.TLS, _, cursor uintptr) int32 {
	return allocObject(tls, cursor, unsafe.Sizeof(series{}))
}

func seriesClose(tls *libc.TLS, cursor uintptr) int32 {
	at[series](cursor).freeEchoes(tls)
	return releaseObject(tls, cursor)
}

func (s *series) freeEchoes(tls *libc.TLS) {
	for i, value := range s.echoes {
		if value != 0 {
			connOf(tls).lib.Extended.Planner.FreeValue(tls, value)
			s.echoes[i] = 0
		}
	}
}

func seriesFilter(tls *libc.TLS, cursor uintptr, given int32, _ uintptr, _ int32, argv uintptr) int32 {
	l, s, next := connOf(tls).lib, at[series](cursor), 0
	s.stop, s.step, s.ended = math.MaxUint32, 1, false
	s.freeEchoes(tls)
	for i, field := range [seriesArguments]*int64{&s.start, &s.stop, &s.step} {
		if given&(1<<i) == 0 {
			continue
		}
		value := argument(argv, next)
		next++
		kind := Type(l.ValueType(tls, value))
		*field, s.ended = l.ValueInt64(tls, value), s.ended || kind == Null
		isExact := kind == Integer ||
			kind == Float && l.ValueDouble(tls, value) == float64(*field) && *field < math.MaxInt64
		if given&seriesEchoes != 0 && (!isExact || s.step == 0) {
			if s.echoes[i] = l.Extended.Planner.CopyValue(tls, value); s.echoes[i] == 0 {
				return lib.SQLITE_NOMEM
			}
		}
	}
	s.step = cmp.Or(s.step, 1)
	wanted := interval{min(s.start, s.stop), max(s.start, s.stop)}
	for fields := (given &^ seriesEchoes) >> conditionShift; fields != 0; fields >>= conditionBits {
		op := seriesConditions[fields%(1<<conditionBits)-1]
		wanted = wanted.where(op, l.comparedNumber(tls, argument(argv, next)))
		next++
	}
	s.ended = s.ended || s.step > 0 && s.start > s.stop || s.step < 0 && s.start < s.stop || !s.restrict(wanted)
	if given&seriesAscends != 0 && s.step < 0 || given&seriesDescends != 0 && s.step > 0 {
		s.value, s.last, s.stride = s.last, s.value, -s.stride
	}
	return lib.SQLITE_OK
}

// restrict selects the values in a part of the series, and reports whether there are any. Distances are unsigned,
// because they can exceed the largest integer.
func (s *series) restrict(v interval) bool {
	near, far, width := uint64(v.low-s.start), uint64(v.high-s.start), uint64(s.step)
	if s.step < 0 {
		near, far, width = -far, -near, -width
	}
	first, last := near/width+min(1, near%width), far/width
	s.value, s.last, s.stride = s.start+int64(first)*s.step, s.start+int64(last)*s.step, s.step
	return v.low <= v.high && first <= last
}

func seriesNext(_ *libc.TLS, cursor uintptr) int32 {
	s := at[series](cursor)
	s.value, s.ended = s.value+s.stride, s.value == s.last
	return lib.SQLITE_OK
}

func seriesEOF(_ *libc.TLS, cursor uintptr) int32 { return libc.BoolInt32(at[series](cursor).ended) }

func seriesColumn(tls *libc.TLS, cursor, ctx uintptr, column int32) int32 {
	l, s := connOf(tls).lib, at[series](cursor)
	if column > 0 && s.echoes[column-1] != 0 {
		l.ResultValue(tls, ctx, s.echoes[column-1])
	} else {
		l.ResultInt64(tls, ctx, [...]int64{s.value, s.start, s.stop, s.step}[column])
	}
	return lib.SQLITE_OK
}

func seriesRowID(_ *libc.TLS, cursor, rowid uintptr) int32 {
	*at[int64](rowid) = at[series](cursor).value
	return lib.SQLITE_OK
}
