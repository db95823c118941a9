package tabular

import (
	"math"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

// Numbers of significant digits: a REAL always keeps exactDigits, and no REAL needs more than realDigits.
const exactDigits, realDigits = 15, 17

// computedDigits is the length of a fraction from which a number is taken for the result of a computation with REALs.
const computedDigits = 8

// groupSeparators may stand between groups of three digits, besides the point or comma that is not the decimal separator.
var groupSeparators = []string{" ", "\u00a0", "\u202f", "\u2009", "'", "’"}

const minusSign = "−"

// number describes the text of a number.
type number struct {
	valid bool
	traits
	marked  bool // contains a point or a comma
	literal bool // is an SQL literal
	// rounded is set if it was computed as a REAL, and its last digit does not come back.
	rounded bool
	// inexact is set if a REAL would be infinite, or if it has no exponent and a REAL changes its digits before the
	// decimal separator.
	inexact bool
}

// style is a set of ways to write a number. They tell whether a column may have two texts for one number.
type style uint16

const (
	wholeStyle    style = 1 << iota // 3
	zeroFraction                    // 3.0
	trailingZero                    // 2.50, 3.00
	grouped                         // 1,234
	ungrouped                       // 1234
	plus                            // +1
	unsigned                        // 1
	exponentStyle                   // 1e3, 1.5e+03
	bareExponent                    // 1E3, 12e4
	decimalStyle                    // 1.5, 1e3
	unusual                         // -0, .5, 5., 007, −1, 1'234
	overlong                        // 0.10000000000000001, which is the same REAL as 0.1

	// redundant contains the styles of numbers that have a shorter text.
	redundant = zeroFraction | trailingZero | grouped | plus | exponentStyle | unusual | overlong
)

func (s style) has(all style) bool { return s&all == all }

// when returns a style if a condition holds.
func (s style) when(condition bool) style {
	if condition {
		return s
	}
	return 0
}

// traits are the properties of numbers that decide the type of their column.
type traits struct {
	real   bool // has a fraction or an exponent
	code   bool // is more than its value: it has leading zeros, or is a telephone number or an IP address
	long   bool // fits into no INTEGER and no REAL
	wide   bool // fits into an INTEGER, but not into a REAL
	spaced bool // has plain spaces between its digits, as codes also do
	// measured is set if it has an exponent or many digits. SQLite may then miss the nearest REAL.
	measured bool
	style    style
	// scales has bit n set for a fraction of n digits.
	scales uint64
}

func (t *traits) add(other traits) {
	t.real, t.code, t.long = t.real || other.real, t.code || other.code, t.long || other.long
	t.wide, t.spaced, t.measured = t.wide || other.wide, t.spaced || other.spaced, t.measured || other.measured
	t.style, t.scales = t.style|other.style, t.scales|other.scales
}

// losesZeros reports whether some fractions end with a zero that the length of the others does not explain.
func (t traits) losesZeros() bool { return t.style.has(trailingZero) && t.scales&(t.scales-1) != 0 }

// mayCollide reports whether two of the numbers may be equal although their texts differ.
func (t traits) mayCollide() bool {
	s := t.style
	return t.losesZeros() || s.has(wholeStyle|zeroFraction) || s.has(grouped|ungrouped) || s.has(plus|unsigned) ||
		s&(exponentStyle|unusual|overlong) != 0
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
	exponent, tail := "", rest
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
	n.setStyle(sign, whole, group, fraction, tail)
	if exponent != "" || digits+len(fraction) > exactDigits {
		literal := toLiteral(s, decimal)
		n.measure(literal)
		n.inexact = exponent == "" && (n.long || n.wide) && changesWhole(literal) || n.long && overflows(literal)
	}
	return n
}

// setStyle describes a number by its parts: whole ends before the first group, and exponent includes its letter.
func (n *number) setStyle(sign, whole, group, fraction, exponent string) {
	if fraction != "" {
		n.scales = 1 << min(len(fraction), 63)
	}
	round := strings.TrimRight(fraction, "0") == ""
	bare := exponent != "" && !n.marked && !strings.ContainsAny(exponent, "+-") &&
		(exponent[0] == 'E' || len(whole) > 1)
	n.style = wholeStyle.when(!n.real) | zeroFraction.when(fraction != "" && round) |
		trailingZero.when(len(fraction) > 1 && fraction[len(fraction)-1] == '0' && exponent == "") |
		grouped.when(group != "") | ungrouped.when(len(whole) > 3) |
		plus.when(sign == "+") | unsigned.when(sign == "") |
		exponentStyle.when(exponent != "") | bareExponent.when(bare) | decimalStyle.when(n.real && !bare) |
		unusual.when(n.code || whole == "" || sign == minusSign || group != "" && group != "." && group != "," ||
			n.real && fraction == "" || sign == "-" && whole == "0" && round)
}

// measure finds out whether the value of a literal can be stored, so that all its digits come back.
func (n *number) measure(literal string) {
	if n.measured = n.real; !n.real {
		value, err := strconv.ParseInt(literal, 10, 64)
		n.wide, n.long = isWide(value), err != nil
		return
	}
	value, err := strconv.ParseFloat(literal, 64)
	written := significant(literal)
	// Some programs print a REAL with more digits than it needs. Such a number loses nothing.
	needless := significant(strconv.FormatFloat(value, 'e', -1, 64)) != written
	n.style |= overlong.when(needless)
	n.long = err != nil || needless &&
		(len(written) > longestValue || significant(strconv.FormatFloat(value, 'e', len(written)-1, 64)) != written)
	if n.long && err == nil && exactDigits < len(written) && len(written) <= realDigits && value != 0 &&
		n.scales >= 1<<computedDigits {
		n.long, n.rounded = false, true
	}
}

// changesWhole reports whether the whole part of a literal without an exponent is neither the value of a REAL nor the
// shortest text of one, which some programs write with zeros instead of an exponent.
func changesWhole(literal string) bool {
	whole, _, _ := strings.Cut(literal, ".")
	if whole = strings.TrimLeft(whole, "+-0"); whole == "" {
		return false
	}
	value, _ := strconv.ParseFloat(whole, 64) // infinite if it is out of range
	return strconv.FormatFloat(value, 'f', 0, 64) != whole && strconv.FormatFloat(value, 'f', -1, 64) != whole
}

// writtenInfinity matches the numbers that SQLite and its users write for infinity.
var writtenInfinity = regexp.MustCompile(`^[+-]?[19](\.0)?[eE]\+?999$`)

// overflows reports whether a literal is too large for a REAL, as the id 1234e567 is, and does not stand for infinity.
func overflows(literal string) bool {
	value, _ := strconv.ParseFloat(literal, 64) // infinite if it is out of range
	return math.IsInf(value, 0) && !writtenInfinity.MatchString(literal)
}

// isWide reports whether an integer is outside of the range in which a REAL has each one.
func isWide(n int64) bool { return n > 1<<53 || n < -1<<53 }

// significant returns the digits of a literal without its exponent and the zeros around them.
func significant(literal string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(literal), "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "+-0")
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
