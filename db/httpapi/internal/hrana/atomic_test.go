package hrana

import (
	"fmt"
	"strings"
	"testing"
)

// TestTransactionAt proves which batches are executed as one atomic request.
func TestTransactionAt(t *testing.T) {
	const previous, within = `{"type":"ok","step":%d}`, `{"type":"and","conds":[{"type":"ok","step":%d},{"type":"not","cond":{"type":"is_autocommit"}}]}`
	for _, test := range []struct {
		condition, statements string
		want                  bool
	}{
		{previous, "BEGIN IMMEDIATE|insert|select|COMMIT", true},
		{within, "begin transaction readonly|select;|end", true},
		{previous, "begin|pragma foreign_keys=off|insert|commit", true},
		{previous, "begin concurrent|insert|commit", true},
		{previous, "begin|insert", false},
		{previous, "begin|commit", false},
		{previous, "begin|insert|rollback", false},
		{previous, "begin|savepoint s|insert|release s|commit", false},
		{previous, "begin|insert; insert|commit", false},
		{previous, "insert|insert|commit", false},
		{`{"type":"or","conds":[{"type":"ok","step":%d}]}`, "begin|insert|commit", false},
		{`{"type":"not","cond":{"type":"error","step":%d}}`, "begin|insert|commit", false},
		{`{"type":"and","conds":[{"type":"ok","step":%d},{"type":"is_autocommit"}]}`, "begin|insert|commit", false},
	} {
		var steps []string
		for i, sql := range strings.Split(test.statements, "|") {
			s := fmt.Sprintf(`{"stmt":{"sql":%q}}`, sql)
			if i > 0 {
				s = fmt.Sprintf(`{"condition":`+test.condition+`,"stmt":{"sql":%q}}`, i-1, sql)
			}
			steps = append(steps, s)
		}
		var body cursorBody
		if err := decode([]byte(`{"batch":{"steps":[`+strings.Join(steps, ",")+`]}}`), &body); err != nil {
			t.Fatal(err)
		}
		r := &run{steps: (&stream{expanded: unlimited()}).steps(body.Batch)}
		if commit, got := r.transactionAt(0); got != test.want || got && commit != len(steps)-1 {
			t.Errorf("%s if %s: %d, %t", test.statements, test.condition, commit, got)
		}
	}
}
