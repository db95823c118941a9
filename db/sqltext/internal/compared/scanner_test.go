package compared

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

var kinds = map[sqltext.Kind]string{
	sqltext.End: "end", sqltext.Space: "space", sqltext.Comment: "comment", sqltext.Word: "word", sqltext.Name: "name",
	sqltext.String: "string", sqltext.Blob: "blob", sqltext.Number: "number", sqltext.Parameter: "parameter",
	sqltext.Operator: "operator", sqltext.Semicolon: "semicolon", sqltext.Illegal: "illegal",
}

// scannerTests contains texts with their tokens, which are separated by one space, without white space and comments.
var scannerTests = []struct{ kind, text, tokens string }{
	{"word", "select Sélect _a a$b a1 é x X1 \u212a", "select Sélect _a a$b a1 é x X1 \u212a"},
	{"word", "a--b\nc/* d */e \ufefff -- g", "a c e f"},
	{"word", "\ufeff \t\r\n\f\va /*/ b */ c /**/ d /* e", "a c d"},
	{"name", "\"a\"\"b\"`c``d`[e\"f][g]", "\"a\"\"b\" `c``d` [e\"f] [g]"},
	{"string", "'''a;''b''' '--' ''", "'''a;''b''' '--' ''"},
	{"blob", "x'00fF'X''", "x'00fF' X''"},
	{"number", "1 1.5 .5 1. 1e5 1E-5 1.e+5 1_000 0x1F 0Xf_f 1..5", "1 1.5 .5 1. 1e5 1E-5 1.e+5 1_000 0x1F 0Xf_f 1. .5"},
	{"parameter", "? ?1 ?23a", "? ?1 ?23 a"},
	{"parameter", ":a @a #a $a $a::b $a(b;c) :1 $::a ::a :a:::b( $a::(b)c", ":a @a #a $a $a::b $a(b;c) :1 $::a : :a :a:: :b( $a::(b) c"},
	{"operator", "(a),b.c+-*/%&|~", "( a ) , b . c + - * / % & | ~"},
	{"operator", "= == <> != < <= << > >= >> || -> ->> /*", "= == <> != < <= << > >= >> || -> ->> / *"},
	{"semicolon", ";;", "; ;"},
	{"illegal", "! ^ \\ { } \x00\v\x01", "! ^ \\ { } \x00 \v \x01"},
	{"illegal", "1a 0x 0xg 1e5x 1.5_a 1é : @ $ $a(b c", "1a 0x 0xg 1e5x 1.5_a 1é : @ $ $a(b c"},
	{"illegal", "x'0' x'0g'a X'g'", "x'0' x'0g' a X'g'"},
	{"illegal", "'a;", "'a;"},
	{"illegal", "[a;", "[a;"},
}

// TestScanner proves that each text is split into the given tokens, also by SQLite, and that the first one has the
// given kind.
func TestScanner(t *testing.T) {
	conn := memory(t)
	for _, test := range scannerTests {
		s := sqltext.NewScanner(test.text)
		first, list := s.Next(), []string(nil)
		for token := first; token.Kind != sqltext.End; token = s.Next() {
			list = append(list, token.Text)
		}
		if got := strings.Join(list, " "); got != test.tokens || kinds[first.Kind] != test.kind {
			t.Errorf("%q: %s %q, want %s %q", test.text, kinds[first.Kind], got, test.kind, test.tokens)
		}
		if !strings.Contains(test.text, "\x00") {
			sameTokens(t, conn, test.text)
		}
	}
}

// FuzzScanner proves that the tokens of any text are those of SQLite.
func FuzzScanner(f *testing.F) {
	for _, test := range scannerTests {
		f.Add(test.text)
	}
	conn := memory(f)
	f.Fuzz(func(t *testing.T, text string) {
		s, end := sqltext.NewScanner(text), 0
		for token := s.Token(); token.Kind != sqltext.End; token = s.Token() {
			if token.Pos != end || text[end:][:len(token.Text)] != token.Text || token.Text == "" {
				t.Fatalf("%q: the token %q at %d follows the byte %d", text, token.Text, token.Pos, end)
			}
			end += len(token.Text)
		}
		if end != len(text) {
			t.Fatalf("%q is scanned to byte %d", text, end)
		}
		if !strings.Contains(text, "\x00") && utf8.ValidString(text) {
			sameTokens(t, conn, text)
		}
	})
}

func memory(t testing.TB) *sqlite.Conn {
	t.Helper()
	conn, err := sqlite.Open(filepath.Join(t.TempDir(), "x"), sqlite.Options{Create: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	})
	return conn
}

// complete is a statement that can be followed only by a semicolon: SQLite's error contains any other token.
const complete = "SAVEPOINT a/**/"

// sameTokens compares the tokens of a text with those of SQLite.
func sameTokens(t testing.TB, conn *sqlite.Conn, text string) {
	t.Helper()
	s := sqltext.NewScanner(text)
	for from := 0; ; {
		token := s.Next()
		stmt, _, err := conn.Prepare(complete + text[from:])
		if stmt != nil {
			stmt.Release()
		}
		got := "nothing"
		if refused, ok := errors.AsType[*sqlite.Error](err); ok {
			got = fmt.Sprintf("%s at %d", refused.Message, refused.Offset+from-len(complete))
		}
		want := "nothing"
		switch token.Kind {
		case sqltext.End, sqltext.Semicolon:
		case sqltext.Illegal:
			want = fmt.Sprintf("unrecognized token: \"%s\" at %d", token.Text, token.Pos)
		default:
			want = fmt.Sprintf("near \"%s\": syntax error at %d", token.Text, token.Pos)
		}
		if got != want {
			t.Fatalf("%q: SQLite reports %s, want %s", text, got, want)
		}
		if token.Kind == sqltext.End {
			return
		}
		from = token.Pos + len(token.Text)
	}
}
