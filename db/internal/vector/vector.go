package vector

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
)

// MaxDimensions is the maximum number of elements of a vector.
const MaxDimensions = 65536

// elementBytes is the size of an element.
const elementBytes = 4

// A Vector is a sequence of little-endian float32 values. It is also the blob that a database stores.
type Vector []byte

var (
	errTooLong   = fmt.Errorf("a vector can have at most %d dimensions", MaxDimensions)
	errBrackets  = errors.New("the text of a vector must be a list of numbers in brackets, such as '[1, 2.5]'")
	errNotFinite = errors.New("a vector cannot contain NaN or an infinity")
)

// Dimensions returns the number of elements.
func (v Vector) Dimensions() int { return len(v) / elementBytes }

// first returns the first element.
func (v Vector) first() float64 { return float64(math.Float32frombits(binary.LittleEndian.Uint32(v))) }

// FromBlob returns the vector in a blob, without a copy. It does not read the elements, see [Vector.Check].
func FromBlob(blob []byte) (Vector, error) {
	// In libSQL, the last byte of a blob with an odd length is the type of the elements.
	const float32Type = 1
	if last := len(blob) - 1; len(blob)%2 == 1 && blob[last] == float32Type {
		blob = blob[:last]
	}
	switch {
	case len(blob)%elementBytes != 0:
		return nil, fmt.Errorf("a blob of %d bytes is not a vector of 32-bit floats, the only supported type: create it with vector32()", len(blob))
	case len(blob) > MaxDimensions*elementBytes:
		return nil, errTooLong
	}
	return blob, nil
}

// Check returns an error if an element is not finite.
func (v Vector) Check() error {
	for ; len(v) >= elementBytes; v = v[elementBytes:] {
		if !finite(v.first()) {
			return errNotFinite
		}
	}
	return nil
}

func finite(x float64) bool { return math.Abs(x) <= math.MaxFloat64 }

// space contains the characters that may surround brackets and numbers.
const space = " \t\n\v\f\r"

// Parse returns the vector of a text such as [1, 2.5e-3]. All its elements are finite.
func Parse(text []byte) (Vector, error) {
	list, opened := bytes.CutPrefix(bytes.Trim(text, space), []byte("["))
	list, closed := bytes.CutSuffix(list, []byte("]"))
	if !opened || !closed {
		return nil, errBrackets
	}
	if len(bytes.Trim(list, space)) == 0 {
		return Vector{}, nil
	}
	dimensions := bytes.Count(list, []byte(",")) + 1
	if dimensions > MaxDimensions {
		return nil, errTooLong
	}
	v := make(Vector, 0, dimensions*elementBytes)
	for number := range bytes.SplitSeq(list, []byte(",")) {
		number = bytes.Trim(number, space)
		x, ok := parseElement(number)
		if !ok {
			return nil, fmt.Errorf("element %d of the vector is %+.40q, which is not a finite 32-bit float", v.Dimensions()+1, number)
		}
		v = binary.LittleEndian.AppendUint32(v, math.Float32bits(x))
	}
	return v, nil
}

// parseElement parses a decimal number. It rounds twice, to 64 and to 32 bits, as libSQL and JavaScript do.
func parseElement(number []byte) (float32, bool) {
	const (
		maxLength = 1024
		overflow  = 0x1.ffffffp127 // the smallest number that is rounded to infinity
	)
	if len(number) > maxLength || bytes.ContainsAny(number, "xX_") {
		return 0, false
	}
	if isTiny(number) { // ParseFloat would take its slow path
		number = append(slices.Clip(number[:bytes.LastIndexAny(number, "eE")]), "e-99999"...)
	}
	x, err := strconv.ParseFloat(string(number), 64)
	return float32(x), err == nil && math.Abs(x) < overflow
}

// isTiny reports whether the exponent of a number is so small that it is 0 as a 32-bit float, whatever its digits are.
func isTiny(number []byte) bool {
	const leastExponent = -46
	digits := bytes.LastIndexAny(number, "eE")
	if digits < 0 {
		return false
	}
	exponent, err := strconv.Atoi(string(number[digits+1:]))
	return err == nil && exponent < leastExponent-digits
}

// Text returns the vector as libSQL prints it, with six significant digits. The elements must be finite.
func (v Vector) Text() []byte {
	text := []byte{'['}
	for ; len(v) >= elementBytes; v = v[elementBytes:] {
		if len(text) > 1 {
			text = append(text, ',')
		}
		if x := v.first(); x == 0 { // also -0
			text = append(text, '0')
		} else { // libSQL rounds a tie away from zero, and strconv to an even digit
			text = strconv.AppendFloat(text, math.Nextafter(x, 2*x), 'g', 6, 64)
		}
	}
	return append(text, ']')
}
