package repl

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
)

// excelRows renders the mode excel: CSV that a spreadsheet reads as UTF-8, and in which no text becomes a formula or
// loses a digit.
type excelRows struct {
	separated
	mark bool // the result is the beginning of a file
}

func (r *excelRows) begin(columns []driver.Column) {
	if r.mark {
		r.w.WriteString("\ufeff")
	}
	r.separated.begin(columns)
}

// excelDigits is the number of digits that a spreadsheet keeps of a number.
const excelDigits = 15

// excelChanges matches the texts that a spreadsheet computes, also after white space, and those that it turns into a
// number with other digits: with leading or trailing zeros, with an exponent, or with so many that it shows one. The
// export of the console has the same rule.
var excelChanges = regexp.MustCompile(`^[\t\r]|^[\s\pZ\pC]*[=+\-@＝＋－＠]|` +
	`^ *(0\d+([.,]\d*)?|\d*[.,]\d*0|\d[\d.,]*[eE][+-]?\d+|[\d.,]{12,}) *$`)

// formulaAfter matches a formula after one of the separators. A spreadsheet that expects another separator than the
// file has ignores the quotation marks in the middle of a line, and so begins a cell there.
func formulaAfter(separators string) *regexp.Regexp {
	return regexp.MustCompile(`([` + separators + `\t\r\n])((?:["\pZ]|[^\PC\t\r\n])*[=+\-@＝＋－＠])`)
}

var innerFormula, innerFormulaWithCommas = formulaAfter(";"), formulaAfter(";,")

// excelField puts an apostrophe before a value that a spreadsheet would change. It also quotes the separators of other
// countries.
func (l layout) excelField(v any, null string) string {
	switch v := v.(type) {
	case int64:
		if text := strconv.FormatInt(v, 10); len(strings.TrimPrefix(text, "-")) > excelDigits {
			return l.csvField("'"+text, null)
		}
	case string:
		if excelChanges.MatchString(v) {
			v = "'" + v
		}
		inner := innerFormula
		if l.separator != "" && l.separator != "," {
			inner = innerFormulaWithCommas
		}
		v = inner.ReplaceAllString(v, "$1'$2")
		if strings.ContainsAny(v, ";\t") {
			return csvQuoted(v)
		}
		return l.csvField(v, null)
	}
	return l.csvField(v, null)
}
