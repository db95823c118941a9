package tabular

import (
	"net/netip"
	"strconv"
	"strings"
)

// Numbers of significant digits: a REAL keeps each integer of exactDigits, and no REAL needs more than realDigits.
const exactDigits, realDigits = 15, 17

// groupSeparators may stand between groups of three digits, besides the point or comma that is not the decimal separator.
var groupSeparators = []string{" ", "\u00a0", "\u202f", "\u2009", "'", "’"}

const minusSign = "−"

// number describes the text of a number.
type number struct {
	valid bool
	traits
	marked  bool // contains a point or a comma
	literal bool // is an SQL literal
}

// traits are the properties of numbers that decide the type of their column.
type traits struct {
	real   bool // has a fraction or an exponent
	code   bool // is more than its value: it has leading zeros, or is a telephone number or an IP address
	long   bool // fits into no INTEGER and no REAL
	wide   bool // fits into an INTEGER, but not into a REAL
	spaced bool // has plain spaces between its digits, as codes also do
}

func (t *traits) add(other traits) {
	*t = traits{t.real || other.real, t.code || other.code, t.long || other.long, t.wide || other.wide, t.spaced || other.spaced}
}

// otherMark returns the comma for the point, and the point for the comma.
func otherMark(mark byte) byte { return '.' + ',' - mark }

// cutDigits splits s after its leading digits.
func cutDigits(s string) (digits, rest string) {
	i := 0
	for i < len(s) && '0' <= s[i] && s[i] <= '9' {
		i++
	}
	return s[:i], s[i:]
}

func cutSign(s string) (sign, rest string) {
	switch {
	case s != "" && (s[0] == '-' || s[0] == '+'):
		return s[:1], s[1:]
	case strings.HasPrefix(s, minusSign):
		return minusSign, s[len(minusSign):]
	}
	return "", s
}

// cutGroups splits s after the groups of three digits at its beginning, each of which follows the same separator.
func cutGroups(s string, decimal byte) (separator string, digits int, rest string) {
	if s[0] == otherMark(decimal) {
		separator = s[:1]
	} else if s[0] != decimal {
		for _, candidate := range groupSeparators {
			if strings.HasPrefix(s, candidate) {
				separator = candidate
			}
		}
	}
	for separator != "" && strings.HasPrefix(s, separator) {
		group, after := cutDigits(s[len(separator):])
		if len(group) != 3 {
			break
		}
		digits, s = digits+3, after
	}
	return separator, digits, s
}

// parseNumber describes s, which has no spaces around it, as a number with a decimal separator.
func parseNumber(s string, decimal byte) (n number) {
	sign, rest := cutSign(s)
	whole, rest := cutDigits(rest)
	digits, group := len(whole), ""
	if rest != "" && 1 <= digits && digits <= 3 && whole[0] != '0' {
		var more int
		group, more, rest = cutGroups(rest, decimal)
		digits += more
	}
	fraction, point := "", rest != "" && rest[0] == decimal
	if point {
		if fraction, rest = cutDigits(rest[1:]); decimal == ',' && (whole == "" || fraction == "") {
			return number{}
		}
	}
	if digits+len(fraction) == 0 {
		return number{}
	}
	exponent := ""
	if rest != "" && (rest[0] == 'e' || rest[0] == 'E') {
		if rest = rest[1:]; rest != "" && (rest[0] == '-' || rest[0] == '+') {
			rest = rest[1:]
		}
		if exponent, rest = cutDigits(rest); exponent == "" {
			return number{}
		}
	}
	if rest != "" {
		return number{}
	}
	n = number{valid: true, marked: point || group == "." || group == ",", literal: group == "" && sign != minusSign && (!point || decimal == '.')}
	n.real, n.spaced = point || exponent != "", group == " "
	n.code = len(whole) > 1 && whole[0] == '0' || sign == "+" && !n.marked && digits >= 7
	if group == "." && digits > 9 {
		_, err := netip.ParseAddr(s)
		n.code = err == nil
	}
	if exponent != "" || digits+len(fraction) > exactDigits {
		n.measure(toLiteral(s, decimal))
	}
	return n
}

// measure finds out whether the value of a literal can be stored.
func (n *number) measure(literal string) {
	if !n.real {
		_, err := strconv.ParseInt(literal, 10, 64)
		n.wide, n.long = true, err != nil
		return
	}
	mantissa, _, _ := strings.Cut(strings.ToLower(literal), "e")
	significant := strings.Trim(strings.Replace(mantissa, ".", "", 1), "+-0")
	value, err := strconv.ParseFloat(literal, 64)
	n.long = err != nil || value == 0 && significant != ""
	if len(significant) > realDigits && !n.long {
		// Some programs print a REAL with more digits than it needs. Such a number loses nothing.
		exact, _, _ := strings.Cut(strconv.FormatFloat(value, 'e', len(significant)-1, 64), "e")
		n.long = strings.Trim(strings.Replace(exact, ".", "", 1), "-0") != significant
	}
}

// toLiteral returns a valid number as an SQL literal.
func toLiteral(s string, decimal byte) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == rune(decimal):
			return '.'
		case r == '−':
			return '-'
		case '0' <= r && r <= '9' || strings.ContainsRune("+-eE", r):
			return r
		}
		return -1
	}, s)
}
