package policy

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqltext"
)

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
		if limit, is := errors.AsType[*model.LimitError](checkTokens(sql, MaxWriteTokens, model.NewestVersion)); is {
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
				want += SelectTokens
			}
		}
		if got := countTokens(sql); got.tokens != want || got.dataTokens > want {
			t.Errorf("%+v, want %d tokens", got, want)
		}
	})
}

func TestNameComparisons(t *testing.T) {
	t.Parallel()
	all := "insert into t values(0)" + numberedTexts(32766, ",($#)")
	for sql, refused := range map[string]bool{
		all:                                  false,
		all + ",($1),($2),(?)":               false,
		all + strings.Repeat(",($32766)", 3): true,
		"with a as (values(1))" + numberedTexts(33000, ",c# as(values(1))") + " delete from t": true,
	} {
		for _, version := range []uint32{3, model.NewestVersion} {
			limit, is := errors.AsType[*model.LimitError](checkTokens(sql, MaxWriteTokens, version))
			if is != (refused && version > 3) || is && limit.Setting != "max_name_comparisons" {
				t.Errorf("version %d, …%s: %v", version, sql[len(sql)-30:], limit)
			}
		}
	}
}

// numberedTexts returns n copies of a text, in which # is the number of the copy.
func numberedTexts(n int, text string) string {
	var all strings.Builder
	for i := range n {
		all.WriteString(strings.ReplaceAll(text, "#", fmt.Sprint(i+1)))
	}
	return all.String()
}
