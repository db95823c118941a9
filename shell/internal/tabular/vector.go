package tabular

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"strings"
)

// dimensions returns the number of elements that the type of a vector column declares, or 0.
func (c Column) dimensions() (n int) {
	_, size, _ := strings.Cut(c.Type, "(")
	_, _ = fmt.Sscanf(size, "%d", &n) // a type may have no size
	return n
}

// vectorOf returns the blob that vector32 makes of a list of numbers, if the column is meant for such a vector.
func (c Column) vectorOf(text string) (blob []byte, is bool) {
	var elements []float64
	if strings.Contains(text, "null") || json.Unmarshal([]byte(text), &elements) != nil {
		return nil, false
	}
	for _, element := range elements {
		if math.IsInf(float64(float32(element)), 0) {
			return nil, false
		}
		blob = binary.LittleEndian.AppendUint32(blob, math.Float32bits(float32(element)))
	}
	n := c.dimensions()
	return blob, len(elements) > 0 && (n == 0 || n == len(elements))
}
