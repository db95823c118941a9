package sqlite

import (
	"errors"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// generate_series computes only the values that a query asks for, in its order.

// After the bits of the arguments, the number of a plan has those of the order, and then a field for each condition
// with its position in seriesConditions, from 1. SQLite tests further conditions itself.
const (
	seriesAscends = 1 << (seriesArguments + iota)
	seriesDescends

	conditionShift, conditionBits, maxConditions = seriesArguments + 2, 3, 8

	// With seriesEchoes, the hidden columns are equal to the arguments, even to 6.8 or to a step of 0.
	seriesEchoes = 1 << (conditionShift + maxConditions*conditionBits)
)

var seriesConditions = []uint8{
	lib.SQLITE_INDEX_CONSTRAINT_EQ, lib.SQLITE_INDEX_CONSTRAINT_GE, lib.SQLITE_INDEX_CONSTRAINT_GT,
	lib.SQLITE_INDEX_CONSTRAINT_LE, lib.SQLITE_INDEX_CONSTRAINT_LT,
}

// seriesConnectTyped is xConnect under Options.TypedSeries.
func seriesConnectTyped(tls *libc.TLS, db, _ uintptr, _ int32, _, table, _ uintptr) int32 {
	return declareTableFunction(tls, db, table, "CREATE TABLE x(value INTEGER, start HIDDEN, stop HIDDEN, step HIDDEN)")
}

// seriesBestSearch is xBestIndex under Options.TypedSeries.
func seriesBestSearch(tls *libc.TLS, table, plan uintptr) int32 {
	if rc := seriesBestIndex(tls, table, plan); rc != lib.SQLITE_OK {
		return rc
	}
	searchSeries(at[lib.Tsqlite3_index_info](plan), func(_ int, op uint8) uint8 { return op })
	return lib.SQLITE_OK
}

// searchSeries adds the conditions on the value, or the rowid, and their order to the plan of seriesBestIndex.
// operator returns the comparison with which to search for a constraint, or 0 to leave the constraint to SQLite.
func searchSeries(info *lib.Tsqlite3_index_info, operator func(i int, op uint8) uint8) {
	usage := unsafe.Slice(at[lib.Tsqlite3_index_constraint_usage](info.FaConstraintUsage), info.FnConstraint)
	arguments, conditions := bits.OnesCount32(uint32(info.FidxNum)), 0
	for i, c := range unsafe.Slice(at[lib.Tsqlite3_index_constraint](info.FaConstraint), info.FnConstraint) {
		if c.FiColumn > 0 {
			continue
		}
		op := operator(i, c.Fop)
		position := slices.Index(seriesConditions, op) + 1
		if position == 0 || c.Fusable == 0 || conditions == maxConditions {
			continue
		}
		info.FidxNum |= int32(position) << (conditionShift + conditions*conditionBits)
		conditions++
		usage[i].FargvIndex, usage[i].Fomit = int32(arguments+conditions), 1
		info.FestimatedRows = max(1, info.FestimatedRows/4)
		if op == lib.SQLITE_INDEX_CONSTRAINT_EQ {
			info.FestimatedRows = 1
		}
	}
	info.FestimatedCost = float64(info.FestimatedRows)
	if order := at[lib.Tsqlite3_index_orderby](info.FaOrderBy); info.FnOrderBy == 1 && order.FiColumn <= 0 {
		info.FidxNum |= seriesAscends << min(order.Fdesc, 1)
		info.ForderByConsumed = 1
	}
}

// comparedNumber converts an operand as a comparison with an integer column does. Other texts and blobs are larger than
// all numbers.
func (l *Library) comparedNumber(tls *libc.TLS, value uintptr) Value {
	switch Type(l.ValueType(tls, value)) {
	case Null:
		return Value{Type: Null}
	case Integer:
		return Value{Type: Integer, Int: l.ValueInt64(tls, value)}
	case Float:
		return Value{Type: Float, Float: l.ValueDouble(tls, value)}
	case Text:
		text := strings.Trim(string(view(l.ValueBlob(tls, value), int(l.ValueBytes(tls, value)))), " \t\n\v\f\r")
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			return Value{Type: Integer, Int: n}
		}
		f, err := strconv.ParseFloat(text, 64)
		if !errors.Is(err, strconv.ErrSyntax) && strings.Trim(text, "0123456789+-.eE") == "" {
			return Value{Type: Float, Float: f}
		}
	}
	return Value{Type: Float, Float: math.Inf(1)}
}

// interval contains the integers from low to high. It is empty if low is larger.
type interval struct{ low, high int64 }

// where returns the part that satisfies a comparison with a number or NULL.
func (v interval) where(op uint8, operand Value) interval {
	none := interval{1, 0}
	isLower := op != lib.SQLITE_INDEX_CONSTRAINT_LE && op != lib.SQLITE_INDEX_CONSTRAINT_LT
	isUpper := op != lib.SQLITE_INDEX_CONSTRAINT_GE && op != lib.SQLITE_INDEX_CONSTRAINT_GT
	floor, ceiling := operand.Int, operand.Int
	switch f := operand.Float; {
	case operand.Type == Null, f >= 1<<63 && isLower, f < -1<<63 && isUpper:
		return none
	case f >= 1<<63, f < -1<<63:
		return v
	case operand.Type == Float:
		floor, ceiling = int64(math.Floor(f)), int64(math.Ceil(f))
	}
	switch op {
	case lib.SQLITE_INDEX_CONSTRAINT_GT:
		if floor == math.MaxInt64 {
			return none
		}
		ceiling = floor + 1
	case lib.SQLITE_INDEX_CONSTRAINT_LT:
		if ceiling == math.MinInt64 {
			return none
		}
		floor = ceiling - 1
	}
	if isLower {
		v.low = max(v.low, ceiling)
	}
	if isUpper {
		v.high = min(v.high, floor)
	}
	return v
}
