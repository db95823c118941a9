package heal

import "testing"

// A copy consists of one row with its index and size, and of pieces that do not exceed that size.
func TestRowsOfCopy(t *testing.T) {
	databases := noteNode(t, t.TempDir()).databases
	columns := map[int][]string{1: {"piece"}, 2: {"index", "bytes"}}
	head, piece := []any{int64(7), int64(6)}, []any{[]byte("abc")}
	for name, test := range map[string]struct {
		accepted [][]any
		refused  []any
	}{
		"no head":        {refused: piece},
		"no content":     {refused: []any{int64(7), int64(0)}},
		"text as index":  {refused: []any{"7", int64(6)}},
		"beyond a disk":  {refused: []any{int64(7), int64(1 << 60)}},
		"second head":    {accepted: [][]any{head, piece}, refused: head},
		"text as piece":  {accepted: [][]any{head}, refused: []any{"abc"}},
		"too many bytes": {accepted: [][]any{head, piece, piece}, refused: piece},
	} {
		transfer := &copyTransfer{databases: databases}
		for _, row := range test.accepted {
			if err := transfer.add(columns[len(row)], row); err != nil {
				t.Fatalf("%s: %v: %v", name, row, err)
			}
		}
		if transfer.add(columns[len(test.refused)], test.refused) == nil {
			t.Errorf("%s: %v is accepted", name, test.refused)
		}
		if transfer.in != nil {
			if err := transfer.in.Close(); err != nil {
				t.Error(err)
			}
		}
	}
}
