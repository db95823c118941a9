package oracle

import (
	"strings"
	"testing"
)

func TestDifferenceNamesItsStatement(t *testing.T) {
	r := request{statements: []statement{{sql: "select 1"}, {sql: "select 2"}}}
	want := answer{{rows: [][]any{{int64(1)}}}, {rows: [][]any{{int64(2)}}}}
	if err := compareAnswers("rows", r, want, want); err != nil {
		t.Error(err)
	}
	for _, got := range []answer{{want[0], {rows: [][]any{{"2"}}}}, {want[0]}} {
		if err := compareAnswers("rows", r, got, want); err == nil || !strings.Contains(err.Error(), "select 2") {
			t.Errorf("%v: %v", got, err)
		}
	}
}

func TestEffectOfText(t *testing.T) {
	for text, want := range map[string]effect{
		"the outcome of the write is unknown": unknown, "the statement was executed": executed, "nothing was executed": unchanged,
	} {
		if got := failureOfText(text).effect; got != want {
			t.Errorf("%q has the effect %d, want %d", text, got, want)
		}
	}
}
