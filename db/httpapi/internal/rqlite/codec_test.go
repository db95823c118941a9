package rqlite

import (
	"bytes"
	"database/sql"
	"encoding/json"
	"strings"
	"testing"
)

// A body is decoded to statements with values of SQLite, or refused.
func FuzzDecodeStatements(f *testing.F) {
	for _, body := range []string{
		`["SELECT 1"]`, `[["SELECT ?", 1, 1.5, null, true, "a", [1, 255]], ""]`, `[["SELECT :a", {"a": 1, "b": [0]}]]`,
		`[]`, `{"a": 1}`, `["`, `[["a", [[]]]]`, `[["a", 1e999]]`, `["a"]]`, `[["a"`,
	} {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		statements, err := decodeStatements([]byte(body))
		if err == nil && len(statements) == 0 {
			t.Fatal("neither statements nor an error")
		}
		if err != nil {
			return
		}
		if !json.Valid([]byte(body)) {
			t.Errorf("%q is not JSON and was accepted", body)
		}
		for _, s := range statements {
			if countStatements(s.SQL) == 0 {
				t.Errorf("%q has no statement", s.SQL)
			}
			for _, arg := range s.Args {
				if named, is := arg.(sql.NamedArg); is {
					arg = named.Value
				}
				switch arg.(type) {
				case nil, bool, int64, float64, string, []byte:
				default:
					t.Errorf("an argument is a %T", arg)
				}
			}
		}
	})
}

// Every string is encoded like encoding/json does without escaping HTML, compact or indented.
func FuzzEncode(f *testing.F) {
	for _, text := range []string{"", "a", "\"\\\x00\x7f", "<&>", "é\u2028", "\xff"} {
		f.Add(text, int64(1), 1.5)
	}
	f.Fuzz(func(t *testing.T, text string, i int64, x float64) {
		var compact, pretty bytes.Buffer
		for out, indent := range map[*bytes.Buffer]bool{&compact: false, &pretty: true} {
			e := encoder{out: out, pretty: indent}
			e.open('{')
			e.key(text)
			e.open('[')
			e.value(text)
			e.value(i)
			e.value(x)
			e.value([]byte(text))
			e.blobArray = true
			e.value([]byte(text))
			e.close(']')
			e.key("empty")
			e.open('[')
			e.close(']')
			e.close('}')
			e.flush()
		}
		if !json.Valid(compact.Bytes()) {
			t.Fatalf("%s is not JSON", compact.Bytes())
		}
		var want bytes.Buffer
		if err := json.Indent(&want, compact.Bytes(), "", "    "); err != nil {
			t.Fatal(err)
		}
		if pretty.String() != want.String() {
			t.Errorf("got %s\nwant %s", pretty.String(), want.String())
		}
		var got map[string][]any
		if err := json.Unmarshal(compact.Bytes(), &got); err == nil && text != "empty" { // an infinity is not a float64
			if valid := strings.ToValidUTF8(text, "\ufffd"); strings.ToValidUTF8(text, "") == text && got[valid][0] != valid {
				t.Errorf("%q became %q", text, got[valid][0])
			}
		}
	})
}
