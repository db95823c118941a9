package engine

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// listOf repeats item count times and replaces %d by the position, from 1.
func listOf(item string, count int, separator string) string {
	list := make([]string, count)
	for i := range list {
		list[i] = strings.ReplaceAll(item, "%d", strconv.Itoa(i+1))
	}
	return strings.Join(list, separator)
}

// Each limit of a statement is exact: the maximum is accepted, and one more is refused, with an error that names the
// limit. This holds for entries and for reads.
func TestLimits(t *testing.T) {
	t.Parallel()
	const value = 2 << 20
	tests := []struct {
		name  string
		limit int
		sql   func(n int) string
		says  string
		// writes reports that the statement cannot be executed as a read.
		writes bool
	}{
		{"parameters by number", 100, func(n int) string { return fmt.Sprintf("select ?%d is null", n) },
			"too_large: more than 100 parameters in one statement, the limit of the setting sql.max_parameters", false},
		{"parameters", 100, func(n int) string { return "select 1 in (" + listOf("?", n, ",") + ")" },
			"too_large: more than 100 parameters in one statement, the limit of the setting sql.max_parameters", false},
		{"bytes of a statement", 40_000, func(n int) string { return "select '" + strings.Repeat("x", n-len("select ''")) + "'" },
			"more than 40000 bytes in one SQL statement, the limit of the setting sql.max_statement_bytes", false},
		{"bytes of a value", value, func(n int) string { return fmt.Sprintf("select length(zeroblob(%d))", n) },
			"more than 2097152 bytes in one value or row, the limit of the setting sql.max_value_bytes", false},
		{"bytes of a text that grows", value, func(n int) string { return fmt.Sprintf("select length(zeroblob(%d) || x'00')", n-1) },
			"more than 2097152 bytes in one value or row, the limit of the setting sql.max_value_bytes", false},
		// 7 bytes of a row are its header.
		{"bytes of a row", value, func(n int) string {
			return fmt.Sprintf("insert into wide values(zeroblob(%d), zeroblob(1000))", n-1000-7)
		}, "more than 2097152 bytes in one value or row, the limit of the setting sql.max_value_bytes", true},
		{"rows of an entry", 50, func(n int) string { return "insert into t values" + listOf("(%d)", n, ",") },
			"more than 50 changed rows in one entry, the limit of the setting sql.max_rows", true},
		{"columns of a table", 2000, func(n int) string { return "create table columns(" + listOf("c%d", n, ",") + "); drop table columns" }, "too many columns on columns", true},
		{"columns of a result", 2000, func(n int) string { return "select " + listOf("1", n, ",") }, "too many columns in result set", false},
		{"terms of a compound", 500, func(n int) string { return listOf("select %d", n, " union all ") }, "too many terms in compound SELECT", false},
		{"tables of a join", 64, func(n int) string { return "select count(*) from " + listOf("one o%d", n, ",") }, "at most 64 tables in a join", false},
		{"depth of an expression", 1000, func(n int) string { return "select " + strings.Repeat("-(", n-1) + "+1" + strings.Repeat(")", n-1) }, "maximum depth 1000", false},
		{"arguments of a function", 1000, func(n int) string { return "select max(" + listOf("1", n, ",") + ")" }, "too many arguments on function max", false},
		{"bytes of a pattern", 50_000, func(n int) string { return fmt.Sprintf("select 'x' like printf('%%.*c', %d, 'y')", n) }, "LIKE or GLOB pattern too complex", false},
		{"depth of triggers", 1000, func(n int) string {
			return fmt.Sprintf("delete from deep; insert into deep values(%d); delete from deep", n)
		},
			"triggers nested too deep", true},
	}
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(map[string]string{model.SettingMaxParameters: "100", model.SettingMaxStatement: "40000", model.SettingMaxValue: strconv.Itoa(value), model.SettingRecursiveTriggers: "on"})
	l.script("create table t(a); create table wide(a, b); create table one(a); insert into one values(1); create table deep(n)",
		"create trigger deeper after insert on deep when new.n > 1 begin insert into deep values(new.n - 1); end")
	l.apply(e)
	for _, test := range tests {
		l.configure(e, map[string]string{model.SettingMaxRows: ""})
		if strings.HasPrefix(test.name, "rows") {
			l.configure(e, map[string]string{model.SettingMaxRows: strconv.Itoa(test.limit)})
		}
		for _, n := range []int{test.limit, test.limit + 1} {
			sql := test.sql(n)
			ways := map[string]error{}
			args := make([]argument, strings.Count(sql, "?"))
			if strings.Contains(sql, "select ?") {
				args = make([]argument, n)
			}
			l.statement(sql, args...)
			ways["apply"] = l.apply(e)[0].Err
			if !test.writes {
				_, ways["query"] = e.Query(t.Context(), model.SessionValues{}, sql, row(args...), new(rows))
			}
			for way, err := range ways {
				if n == test.limit && err != nil || n > test.limit && (err == nil || !strings.Contains(err.Error(), test.says)) {
					t.Errorf("%s, %s at %d: %v", test.name, way, n, err)
				}
			}
		}
	}
}

// The time of a long LIKE or GLOB counts as steps, so that an entry with one ends on all nodes alike.
func TestLongPatternsCountAsSteps(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(map[string]string{model.SettingMaxSteps: "1000000"})
	l.apply(e)
	l.budget = model.UnlimitedBudget()
	for pattern, tooLarge := range map[string]bool{"'%b%'": false, "'%" + strings.Repeat("a_", 2000) + "b%'": true} {
		err := l.run(e, "select printf('%.*c', 1000000, 'a') like "+pattern).Err
		var limit *model.LimitError
		if errors.As(err, &limit) != tooLarge || tooLarge && limit.Setting != model.SettingMaxSteps {
			t.Errorf("%.10s: %v", pattern, err)
		}
	}
}

// An argument may be as large as a value, but not larger.
func TestLimitOfArguments(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(map[string]string{model.SettingMaxValue: strconv.Itoa(model.LeastValue)})
	l.apply(e)
	for n, tooLarge := range map[int]bool{model.LeastValue: false, model.LeastValue + 1: true} {
		for _, arg := range []argument{blob(make([]byte, n)), text(strings.Repeat("x", n))} {
			l.statement("select length(?)", arg)
			applied := l.apply(e)[0].Err
			_, queried := e.Query(t.Context(), model.SessionValues{}, "select length(?)", row(arg), new(rows))
			for way, err := range map[string]error{"apply": applied, "query": queried} {
				var limit *model.LimitError
				if errors.As(err, &limit) != tooLarge || tooLarge && limit.Setting != model.SettingMaxValue {
					t.Errorf("%s of %d bytes: %v", way, n, err)
				}
			}
		}
	}
}

// Execution version 2 keeps the rows that an entry returns if they have at most MaxResultBytes.
func TestLimitOfResults(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, 2)
	const header = 1 + 3 // the tag of a blob and its length
	for n, dropped := range map[int]bool{model.MaxResultBytes - header: false, model.MaxResultBytes - header + 1: true} {
		r := l.must(e, fmt.Sprintf("select zeroblob(%d)", n)).Statements[0]
		if r.RowsDropped != dropped || (len(r.Rows) == 0) != dropped {
			t.Errorf("a blob of %d bytes: %d bytes of rows, dropped %t", n, len(r.Rows), r.RowsDropped)
		}
	}
}

// A duration needs a unit and has a minimum.
func TestSettingOfDuration(t *testing.T) {
	t.Parallel()
	for value, good := range map[string]bool{"1s": true, "1h30m": true, "": true, "999ms": false, "-1h": false, "10": false, "soon": false} {
		if err := model.CheckSettings(map[string]string{model.SettingReplaceAfter: value}); (err == nil) != good || err != nil && !strings.Contains(err.Error(), "at least 1s") {
			t.Errorf("%q: %v", value, err)
		}
	}
}

// Every setting accepts values within its bounds and refuses others, with an error that contains the bounds.
func TestSettingBounds(t *testing.T) {
	t.Parallel()
	bounds := map[string]struct{ least, largest int64 }{
		model.SettingMaxRows: {1, math.MaxInt64}, model.SettingMaxSteps: {1000, math.MaxInt64}, model.SettingMaxValue: {model.LeastValue, model.LargestValue},
		model.SettingMaxStatement: {model.LeastStatement, model.LargestStatement}, model.SettingMaxParameters: {model.LeastParameters, model.LargestParameters},
		model.SettingTargetVoters: {0, model.LargestTarget}, model.SettingMaxBytes: {model.LargestValue, math.MaxInt64}, model.SettingLightSteps: {model.LeastLightSteps, math.MaxInt64},
		model.SettingLightRows: {1, math.MaxInt64}, model.SettingLightBytes: {1, math.MaxInt64}, model.SettingMaxResult: {model.MaxResultBytes, model.LargestValue},
		model.SettingMaxDatabases: {0, model.MostDatabases}, model.SettingDatabaseBytes: {model.LeastDatabaseBytes, math.MaxInt64},
	}
	for value, good := range map[string]bool{"read": true, "admin": true, "": true, "king": false, "3": false} {
		if err := model.CheckSettings(map[string]string{model.SettingLearnerRole: value}); (err == nil) != good {
			t.Errorf("role %q: %v", value, err)
		}
	}
	for value, good := range map[string]bool{"auto": true, "manual": true, "": true, "off": false} {
		if err := model.CheckSettings(map[string]string{model.SettingUpgrade: value}); (err == nil) != good {
			t.Errorf("upgrade %q: %v", value, err)
		}
	}
	for value, good := range map[string]bool{"exclusive": true, "concurrent": true, "": true, "on": false} {
		if err := model.CheckSettings(map[string]string{model.SettingTransactions: value}); (err == nil) != good {
			t.Errorf("transactions %q: %v", value, err)
		}
	}
	for value, good := range map[string]bool{"node": true, "100ms": true, "1h": true, "": true, "99ms": false, "0": false, "30": false} {
		for _, name := range []string{model.SettingTransactionTime, model.SettingReaderTimeout} {
			if err := model.CheckSettings(map[string]string{name: value}); (err == nil) != good {
				t.Errorf("%s %q: %v", name, value, err)
			}
		}
	}
	for value, good := range map[string]bool{"n1": true, "n1, 2,site b": true, "": true, " ": false, "n1,": false, "n1,,n2": false, "n1, n1": false} {
		if err := model.CheckSettings(map[string]string{model.SettingLeaders: value}); (err == nil) != good {
			t.Errorf("leaders %q: %v", value, err)
		}
	}
	const quotedStrings = "sql.quoted_strings"
	for value, good := range map[string]bool{"schema": true, "on": true, "off": true, "": true, "views": false} {
		if err := model.CheckSettings(map[string]string{quotedStrings: value}); (err == nil) != good {
			t.Errorf("quoted strings %q: %v", value, err)
		}
	}
	words := map[string]bool{
		model.SettingLearnerRole: true, model.SettingUpgrade: true, model.SettingTransactions: true,
		model.SettingLeaders: true, quotedStrings: true,
	}
	for name, fallback := range model.SettingDefaults {
		b, isLimit := bounds[name]
		if !isLimit && !words[name] {
			if _, err := time.ParseDuration(fallback); err != nil && fallback != "on" && fallback != "off" && fallback != model.LimitOfNode {
				t.Errorf("%s is in no list of bounds", name)
			}
		}
		if !isLimit {
			continue
		}
		for value, good := range map[string]bool{strconv.FormatInt(b.least, 10): true, strconv.FormatInt(b.largest, 10): true, fallback: true, "": true,
			strconv.FormatInt(b.least-1, 10): false, strconv.FormatUint(uint64(b.largest)+1, 10): false, "1e6": false, "-1": false, " 5000": false} {
			err := model.CheckSettings(map[string]string{name: value})
			if (err == nil) != good || err != nil && (!strings.Contains(err.Error(), name) || !strings.Contains(err.Error(), strconv.FormatInt(b.least, 10))) {
				t.Errorf("%s=%q: %v", name, value, err)
			}
		}
	}
}
