package arithmetic

import (
	"errors"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
)

func TestRun(t *testing.T) {
	failure, changing := errors.New("no answer"), 0.0
	// The cluster's function adds 1, and the local one returns its argument.
	f := func(m sqlite.Mathematics, x float64) float64 { return m("f", []float64{x}, x) }
	for name, test := range map[string]struct {
		work           func(sqlite.Mathematics) float64
		queryErr, want error
		result         float64
		runs           int
	}{
		"no call":  {func(sqlite.Mathematics) float64 { return 7 }, failure, nil, 7, 1},
		"equal":    {func(m sqlite.Mathematics) float64 { return m("f", []float64{1}, 2) }, nil, nil, 2, 1},
		"nested":   {func(m sqlite.Mathematics) float64 { return f(m, f(m, f(m, 0))) }, nil, nil, 3, 4},
		"failure":  {func(m sqlite.Mathematics) float64 { return f(m, 5) }, failure, failure, 5, 1},
		"changing": {func(m sqlite.Mathematics) float64 { changing++; return f(m, changing) }, nil, errUnsettled, maxRuns, maxRuns},
	} {
		query := func(_ string, args []any, visit func([]any)) error {
			for _, x := range args {
				visit([]any{x.(float64) + 1})
			}
			return test.queryErr
		}
		result, runs := 0.0, 0
		unchecked, err := Run(query, func(m sqlite.Mathematics) error {
			result, runs = test.work(m), runs+1
			return nil
		})
		if err != nil || unchecked != test.want || result != test.result || runs != test.runs {
			t.Errorf("%s: %v after %d runs, with %v and %v", name, result, runs, unchecked, err)
		}
	}
}
