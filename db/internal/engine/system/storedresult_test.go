package system

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// TestResultSamples compares stored results with those of earlier programs. They are part of the replicated database, so a change
// needs a new execution version.
func TestResultSamples(t *testing.T) {
	t.Parallel()
	session := &model.SessionValues{ForeignKeys: true, Counters: sqlite.Counters{LastInsertRowID: -7, Changes: 2, TotalChanges: 300}}
	rows := model.StatementResult{RowsAffected: 1, Columns: []model.Column{{Name: "a", DeclaredType: "TEXT"}, {Name: "1", DeclaredType: ""}}, Rows: []byte{0, 0}, RowCount: 1}
	unique := &sqlite.Error{Code: 19, Extended: 2067, Message: "UNIQUE \xff", Offset: 4}
	for name, sample := range map[string]struct {
		result model.Result
		hex    string
	}{
		"nothing":      {model.Result{}, ""},
		"counts":       {model.Result{Statements: []model.StatementResult{{}, {RowsAffected: 200, LastInsertID: -7}}, Session: session}, "0a000a05089003100d4212080110f9ffffffffffffffff01180220ac02"},
		"zero session": {model.Result{Statements: []model.StatementResult{{LastInsertID: 1 << 62}}, Session: &model.SessionValues{}}, "0a0b10808080808080808080014200"},
		"rows":         {model.Result{Statements: []model.StatementResult{rows, {RowsDropped: true}}, Session: session}, "0a1808021a090a01611204544558541a030a01312202000028010a0230014212080110f9ffffffffffffffff01180220ac02"},
		"sql":          {model.Result{Err: unique, Code: 19, Extended: 2067, Statement: 1, SQL: "INSERT", Session: session}, "121d0801102618a6202208554e4951554520ff280830013a06494e534552544212080110f9ffffffffffffffff01180220ac02"},
		"policy":       {model.Result{Err: &model.PolicyError{Feature: "a", Reason: "b"}, Code: 23, Extended: 23}, "121f0802102e182e221561206973206e6f7420737570706f727465643a20622801"},
		"argument":     {model.Result{Err: &model.ArgumentError{Reason: "c"}, Code: 25, Extended: 25}, "120b0804103218322201632801"},
		"other":        {model.Result{Err: errors.New("d"), Code: 1, Extended: 1}, "1209100218022201642801"},
	} {
		encoded, err := appendResult(nil, &sample.result, mostResultsBytes)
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

// Results are stored in the database, so appendResult must encode them exactly like package proto in older versions.
func TestAppendResult(t *testing.T) {
	t.Parallel()
	results := []*model.Result{{}, {Err: errors.New("failed")}, {Session: new(model.SessionValues), Statements: make([]model.StatementResult, 2)}}
	for _, s := range []model.StatementResult{
		{RowsAffected: 300, LastInsertID: -1 << 63}, {Columns: []model.Column{{Name: "a"}}}, {Rows: []byte{0}}, {RowCount: 1}, {RowsDropped: true},
	} {
		results = append(results, &model.Result{Session: &model.SessionValues{ForeignKeys: true}, Statements: []model.StatementResult{{RowsAffected: 1}, s}})
	}
	for _, r := range results {
		got, err := appendResult([]byte("before"), r, mostResultsBytes)
		want, wrong := proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte("before"), encodeResult(r))
		if err := errors.Join(err, wrong); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%+v is encoded as %x, want %x: %v", r, got, want, err)
		}
	}
}

// A result of 100 GB is shortened before it is encoded.
func TestHugeResult(t *testing.T) {
	t.Parallel()
	one := []model.StatementResult{{Columns: []model.Column{{Name: strings.Repeat("n", 1<<20)}}}}
	got, err := appendResult(nil, &model.Result{Statements: slices.Repeat(one, 100_000)}, mostResultsBytes)
	if err != nil || hex.EncodeToString(got) != "0a023001" {
		t.Errorf("it is encoded as %.20x: %v", got, err)
	}
}

// Go 1.27 prints U+1C89 in a quoted name, and Go 1.26 escapes it. Both store the same error.
func TestPortableError(t *testing.T) {
	t.Parallel()
	stored := func(name string) *commandpb.StoredError {
		return encodeError(&model.Result{Err: portableError{model.NotSupported(name, "no")}})
	}
	printed, escaped := stored("é\u1c89"), stored(`é\u1c89`)
	if !proto.Equal(printed, escaped) || printed.Kind != commandpb.StoredError_KIND_POLICY {
		t.Errorf("got %v and %v", printed, escaped)
	}
}
