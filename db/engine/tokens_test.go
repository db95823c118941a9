package engine

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/sqltext"
)

// A list of more tokens than a write may have is inserted, except in execution version 2.
func TestLongValues(t *testing.T) {
	t.Parallel()
	const rows = 40_000
	sql := "insert into t values" + strings.Repeat("(1,'a',-2,x'00',3.5,'c',NULL),\n", rows-1) + "(1,2,3,4,5,6,7)"
	for version, want := range map[uint32]string{2: "0", 3: fmt.Sprint(rows)} {
		l, e := openAt(t, version)
		l.budget = UnlimitedBudget()
		l.must(e, "create table t(a, b, c, d, e, f, g)")
		_, classified := e.Classify(t.Context(), sql)
		for _, err := range []error{classified, l.run(e, sql).Err} {
			const refusal = "too_large: more than 524288 tokens in one statement, where each SELECT counts as 50, the limit max_tokens: do it in smaller parts"
			if version == 2 && fmt.Sprint(err) != refusal || version == 3 && err != nil {
				t.Errorf("version %d: %v", version, err)
			}
		}
		if got := rowsOf(t, e, "select count(*) from t"); got != want {
			t.Errorf("version %d has %s rows", version, got)
		}
	}
}

func TestValuesLimits(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		before, row string
		bytes       int
		limit       string
	}{
		{"insert into t", "(1),", maxValuesBytes, ""},
		{"insert into t", "(1),", maxValuesBytes + 4, "max_values_bytes"},
		{"insert into t", "('a long text, which has few tokens'),", 4_500_000, ""},
		{"insert into t", "(123456,'some name',date('now')),", 4e6, ""},
		{"with v as (", "(123456,'some name',-1.5),", 4e6, ""},
		{"with v as (", "(1),", 3e6, "max_held_values"},
		{"insert into t", "(current_time),(1),", 2e6, "max_held_values"},
		{"insert into t", "(1+1),", 1e6, "max_tokens"},
		{"insert into t", "((select 1)),", 2e5, "max_tokens"},
		{"create view v as", "(1),", 1e6, "max_tokens"},
	} {
		sql := test.before + " values" + strings.Repeat(test.row, test.bytes/len(test.row))
		got := ""
		if limit, is := errors.AsType[*LimitError](checkTokens(sql, maxWriteTokens, NewestVersion)); is {
			got = limit.Setting
		}
		if got != test.limit {
			t.Errorf("%.50s with %d bytes exceeds %q, want %q", sql, test.bytes, got, test.limit)
		}
	}
}

// FuzzCountTokens proves that lists do not change the count on which execution version 2 depends.
func FuzzCountTokens(f *testing.F) {
	f.Add("with a as (values(1,-2),(f('a'),(select 1))) values(")
	f.Fuzz(func(t *testing.T, sql string) {
		want, s := 0, sqltext.NewScanner(sql)
		for token := s.Next(); token.Kind != sqltext.End; token = s.Next() {
			if want++; token.Is("select") {
				want += selectTokens
			}
		}
		if got := countTokens(sql); got.tokens != want || got.dataTokens > want {
			t.Errorf("%+v, want %d tokens", got, want)
		}
	})
}

// numberedCopies returns n copies of a text, in which # is the number of the copy.
func numberedCopies(n int, text string) string {
	var all strings.Builder
	for i := range n {
		all.WriteString(strings.ReplaceAll(text, "#", fmt.Sprint(i+1)))
	}
	return all.String()
}

func TestNameComparisons(t *testing.T) {
	t.Parallel()
	all := "insert into t values(0)" + numberedCopies(32766, ",($#)")
	for sql, refused := range map[string]bool{
		all:                                  false,
		all + ",($1),($2),(?)":               false,
		all + strings.Repeat(",($32766)", 3): true,
		"with a as (values(1))" + numberedCopies(33000, ",c# as(values(1))") + " delete from t": true,
	} {
		for _, version := range []uint32{3, NewestVersion} {
			limit, is := errors.AsType[*LimitError](checkTokens(sql, maxWriteTokens, version))
			if is != (refused && version > 3) || is && limit.Setting != "max_name_comparisons" {
				t.Errorf("version %d, …%s: %v", version, sql[len(sql)-30:], limit)
			}
		}
	}
}

// Since version 4, a long CASE loads its constants at each use, which takes other steps.
func TestLongCase(t *testing.T) {
	t.Parallel()
	sql := "update t set a = case a" + numberedCopies(1001, " when # then -#") + " end"
	for version, factored := range map[uint32]bool{3: true, NewestVersion: false} {
		l, e := openAt(t, version)
		l.budget = UnlimitedBudget()
		l.must(e, "create table t(a); insert into t values(2)", sql)
		if steps := e.writer.meter.steps; steps >= 1000 != factored || rowsOf(t, e, "select a from t") != "-2" {
			t.Errorf("version %d takes %d steps", version, steps)
		}
	}
}
