package repl

import (
	"encoding/hex"
	"encoding/json/jsontext"
	"math"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/dump"
)

// plainText returns a value in the form of the modes tabs and list, with unchanged bytes.
func plainText(v any, null string) string {
	switch v := v.(type) {
	case nil:
		return null
	case int64:
		return strconv.FormatInt(v, 10)
	case float64:
		return realText(v)
	case string:
		return v
	case []byte:
		return string(v)
	default:
		panic("the value has no storage class in SQLite")
	}
}

// visibleText returns a value in the form of the modes box, table, column, line, markdown and html: blobs in
// hexadecimal, and control characters in caret notation, so that no value can control the terminal. Tabs and line ends
// are not changed.
func visibleText(v any, null string) string {
	if blob, ok := v.([]byte); ok {
		return blobLiteral(blob)
	}
	text := plainText(v, null)
	if v == nil {
		return text
	}
	if !strings.ContainsFunc(text, steers) && utf8.ValidString(text) {
		return text
	}
	var b strings.Builder
	for _, r := range text {
		switch {
		case r < 0x20 && steers(r):
			b.WriteByte('^')
			b.WriteRune(r + '@')
		case r == 0x7f:
			b.WriteString("^?")
		case steers(r):
			b.WriteRune(utf8.RuneError)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// Visible returns text that can be written to a terminal: control characters are in caret notation. Further lines
// are indented, so that a user's text cannot pose as a line of a report.
func Visible(text string) string {
	return unindented.ReplaceAllString(visibleText(text, ""), "\n    $1")
}

var unindented = regexp.MustCompile(`\n(\S)`)

// steers reports whether a terminal may interpret r instead of displaying it: C0 and C1 controls, and marks that change
// the direction of text.
func steers(r rune) bool {
	return r < 0x20 && r != '\t' && r != '\n' || r >= 0x7f && r < 0xa0 || r >= 0x202a && r <= 0x202e || r >= 0x2066 && r <= 0x2069
}

// sqlLiteral returns an SQL literal for a value.
func sqlLiteral(v any) string {
	switch v := v.(type) {
	case string:
		return dump.QuoteText(v)
	case []byte:
		return blobLiteral(v)
	case float64:
		if math.IsInf(v, 0) {
			return infinity(v)
		}
	}
	return plainText(v, "NULL")
}

func blobLiteral(blob []byte) string { return "X'" + strings.ToUpper(hex.EncodeToString(blob)) + "'" }

// realText returns the shortest text that gives the same float64 again, in SQLite's format: always with a decimal
// point, and with an exponent for values below 1e-4 and from 1e15.
func realText(f float64) string {
	if math.IsInf(f, 0) {
		return strings.TrimPrefix(strconv.FormatFloat(f, 'g', -1, 64), "+")
	}
	if size := math.Abs(f); !(size > 0 && size < 1e-4 || size >= 1e15) {
		text := strconv.FormatFloat(f, 'f', -1, 64)
		if !strings.Contains(text, ".") {
			text += ".0"
		}
		return text
	}
	mantissa, exponent, _ := strings.Cut(strconv.FormatFloat(f, 'e', -1, 64), "e")
	if !strings.Contains(mantissa, ".") {
		mantissa += ".0"
	}
	return mantissa + "e" + exponent
}

// infinity returns a literal that SQLite and JSON parsers read as an infinite number.
func infinity(f float64) string {
	if f < 0 {
		return "-9.0e+999"
	}
	return "9.0e+999"
}

// appendJSON appends a value as JSON. Blobs become strings of hexadecimal digits. Bytes that are not valid UTF-8 become
// U+FFFD.
func appendJSON(dst []byte, v any) []byte {
	switch v := v.(type) {
	case string:
		return appendJSONString(dst, v)
	case []byte:
		return append(hex.AppendEncode(append(dst, '"'), v), '"')
	case float64:
		if math.IsInf(v, 0) {
			return append(dst, infinity(v)...)
		}
	}
	return append(dst, plainText(v, "null")...)
}

func appendJSONString(dst []byte, text string) []byte {
	dst, _ = jsontext.AppendQuote(dst, text) // it only reports the replaced bytes
	return dst
}
