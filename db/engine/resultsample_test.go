package engine

import (
	"encoding/hex"
	"errors"
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
)

// TestResultSamples compares stored results with those of earlier programs. They are part of the replicated database, so a change
// needs a new execution version.
func TestResultSamples(t *testing.T) {
	t.Parallel()
	session := &SessionValues{ForeignKeys: true, Counters: sqlite.Counters{LastInsertRowID: -7, Changes: 2, TotalChanges: 300}}
	rows := StatementResult{RowsAffected: 1, Columns: []Column{{"a", "TEXT"}, {"1", ""}}, Rows: []byte{0, 0}, RowCount: 1}
	unique := &sqlite.Error{Code: 19, Extended: 2067, Message: "UNIQUE \xff", Offset: 4}
	for name, sample := range map[string]struct {
		result Result
		hex    string
	}{
		"nothing":      {Result{}, ""},
		"counts":       {Result{Statements: []StatementResult{{}, {RowsAffected: 200, LastInsertID: -7}}, Session: session}, "0a000a05089003100d4212080110f9ffffffffffffffff01180220ac02"},
		"zero session": {Result{Statements: []StatementResult{{LastInsertID: 1 << 62}}, Session: &SessionValues{}}, "0a0b10808080808080808080014200"},
		"rows":         {Result{Statements: []StatementResult{rows, {RowsDropped: true}}, Session: session}, "0a1808021a090a01611204544558541a030a01312202000028010a0230014212080110f9ffffffffffffffff01180220ac02"},
		"sql":          {Result{Err: unique, Code: 19, Extended: 2067, Statement: 1, SQL: "INSERT", Session: session}, "121d0801102618a6202208554e4951554520ff280830013a06494e534552544212080110f9ffffffffffffffff01180220ac02"},
		"policy":       {Result{Err: &PolicyError{Feature: "a", Reason: "b"}, Code: 23, Extended: 23}, "121f0802102e182e221561206973206e6f7420737570706f727465643a20622801"},
		"argument":     {Result{Err: &ArgumentError{Reason: "c"}, Code: 25, Extended: 25}, "120b0804103218322201632801"},
		"other":        {Result{Err: errors.New("d"), Code: 1, Extended: 1}, "1209100218022201642801"},
	} {
		encoded, err := appendResult(nil, &sample.result)
		if err != nil || hex.EncodeToString(encoded) != sample.hex {
			t.Errorf("the result %q is encoded as %x (%v), want %s", name, encoded, err, sample.hex)
		}
		decoded, err := decodeResult(encoded)
		if err != nil {
			t.Fatalf("decoding the result %q: %v", name, err)
		}
		want := sample.result
		if fmt.Sprint(decoded.Err, decoded.Extended, decoded.SQL, decoded.Statements, decoded.Session) !=
			fmt.Sprint(want.Err, want.Extended, want.SQL, want.Statements, want.Session) {
			t.Errorf("the result %q is decoded as %+v", name, decoded)
		}
	}
}
