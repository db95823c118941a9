package tabular

import (
	"math"
	"strconv"
	"strings"
)

// decimals contains the decimal separators. Which one a column has is known only after its last row.
var decimals = [...]byte{'.', ','}

// sums contains the sum of each column, for each decimal separator.
type sums [][len(decimals)]sum

type sum struct{ total, largest float64 }

func (s *sums) add(r record) {
	*s = append(*s, make(sums, max(0, len(r.cells)-len(*s)))...)
	for i, cell := range r.cells {
		for d, value := range amounts(cell) {
			to := &(*s)[i][d]
			to.total, to.largest = to.total+value, max(to.largest, math.Abs(value))
		}
	}
}

// equalIn returns the columns in which a record has the sum.
func (s sums) equalIn(r record) (columns []int) {
	for i := range s {
		for d, value := range amounts(r.cell(i)) {
			// A value that repeats one above it is no sum, even if the others are too small to change it.
			size := math.Abs(value)
			if size != 0 && size != s[i][d].largest && math.Abs(s[i][d].total-value) <= 1e-9*size {
				columns = append(columns, i)
				break
			}
		}
	}
	return columns
}

// amounts returns amount for each decimal separator. It is called for all cells, so it reads the usual ones itself.
func amounts(cell string) (values [len(decimals)]float64) {
	digits, scale, point := 0.0, 1.0, -1
	for i := range len(cell) {
		switch b := cell[i]; {
		case b >= '0' && b <= '9' && i < exactDigits:
			digits = 10*digits + float64(b-'0')
		case b == '-' && i == 0:
			scale = -1
		case b == '.' && point < 0 && len(cell)-i != len(".000"):
			point, scale = i, scale*math.Pow10(len(cell)-i-1)
		case b == '-' && digits > 0, i == 0 && b >= 'A' && b <= 'z': // a date or a word
			return values
		default:
			return [...]float64{amount(cell, '.'), amount(cell, ',')}
		}
	}
	if point >= 0 {
		return [...]float64{digits / scale, 0}
	}
	return [...]float64{digits / scale, digits / scale}
}

// amount returns the value of a cell, or 0 if it is no number.
func amount(cell string, decimal byte) float64 {
	cell = strings.TrimSpace(cell)
	if !parseNumber(cell, decimal).valid {
		return 0
	}
	if value, err := strconv.ParseFloat(toLiteral(cell, decimal), 64); err == nil {
		return value
	}
	return 0
}
