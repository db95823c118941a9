package size

import (
	"fmt"
	"math/big"
	"regexp"
	"strings"
)

// units are the letters of the units in increasing order.
const units = "KMGTPE"

// longest is the maximum length of a size in bytes.
const longest = 100

// form matches a size in capitals. It captures the number, the letter of the unit, and its I. A comma can only separate thousands.
var form = regexp.MustCompile(`^\+?((?:\d+|[1-9]\d{0,2}(?:,\d{3})+)(?:\.\d*)?|\.\d+)\s*([` + units + `]?)(I?)B?$`)

// Parse returns the bytes of a number with an optional unit. 1GB is the same as 1GiB. A fraction of a unit is rounded down to bytes.
func Parse(text string) (int64, error) {
	if strings.Contains(text, ",") { // 1,500 GB means 1.5 GB in many countries
		return 0, notSize(text)
	}
	return parse(text, 1024)
}

// ParseDecimal is Parse with the conventions of sqld: 1GB is 1,000,000,000 bytes, which may be written with these commas.
func ParseDecimal(text string) (int64, error) { return parse(text, 1000) }

// parse parses a size in which KB means so many bytes.
func parse(text string, kilo int64) (int64, error) {
	parts := form.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(text)))
	if parts == nil || len(text) > longest {
		return 0, notSize(text)
	}
	number, unit, isBinary := strings.ReplaceAll(parts[1], ",", ""), parts[2], parts[3] != ""
	bytes, ok := new(big.Rat).SetString(number)
	if !ok || unit == "" && !bytes.IsInt() {
		return 0, notSize(text)
	}
	if isBinary {
		kilo = 1024
	}
	for i := 0; unit != "" && i <= strings.Index(units, unit); i++ {
		bytes.Mul(bytes, big.NewRat(kilo, 1))
	}
	whole := new(big.Int).Quo(bytes.Num(), bytes.Denom())
	if !whole.IsInt64() {
		return 0, fmt.Errorf("%q is too large: a size must be less than 8EiB", text)
	}
	return whole.Int64(), nil
}

func notSize(text string) error {
	return fmt.Errorf("%.*q is not a size like 512MiB or 1.5GiB", longest, text)
}

// ParseLimit returns a positive size, or 0 for the word off. It refuses the number 0, which could also mean that nothing is allowed.
func ParseLimit(text string) (int64, error) {
	if strings.EqualFold(text, "off") {
		return 0, nil
	}
	n, err := Parse(text)
	if err != nil || n == 0 {
		return 0, fmt.Errorf("%.*q is neither a positive size like 512MiB or 1.5GiB nor off", longest, text)
	}
	return n, nil
}
