// Package size parses the numbers of bytes that users type, such as 512MB. Units are powers of 1,024, so MB is the same as MiB.
package size

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// units are the letters of the units, each 1,024 times the one before.
const units = "KMGT"

// Parse returns the bytes of a whole number with an optional unit.
func Parse(text string) (int64, error) {
	number := strings.TrimSuffix(strings.ToUpper(strings.TrimSpace(text)), "B")
	number = strings.TrimSuffix(number, "I")
	unit := int64(1)
	if n := len(number); n > 0 {
		if i := strings.IndexByte(units, number[n-1]); i >= 0 {
			number, unit = strings.TrimSpace(number[:n-1]), 1<<(10*(i+1))
		}
	}
	n, err := strconv.ParseInt(number, 10, 64)
	if err != nil || n < 0 || n > math.MaxInt64/unit {
		return 0, fmt.Errorf("%q is not a size like 512MB or 2GB", text)
	}
	return n * unit, nil
}

// ParseLimit returns a positive size, or 0 for the word off. It refuses the number 0, which could also mean that nothing is allowed.
func ParseLimit(text string) (int64, error) {
	if strings.EqualFold(text, "off") {
		return 0, nil
	}
	n, err := Parse(text)
	if err != nil || n == 0 {
		return 0, fmt.Errorf("%.100q is neither a positive size like 512MB or 2GB nor off", text)
	}
	return n, nil
}
