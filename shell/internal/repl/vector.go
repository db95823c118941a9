package repl

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
)

// tableElements is the number of elements of a vector that a table shows. Embeddings have hundreds.
const tableElements = 6

// vectorColumns shows the blobs in the vector columns of a result as lists of numbers. The zero value changes nothing.
type vectorColumns struct {
	positions []int
	elements  int // that are shown of each vector
}

// vectorColumns returns the vector columns of a result. There are none in the modes for programs.
func (l layout) vectorColumns(columns []driver.Column) (v vectorColumns) {
	switch {
	case l.tabular():
		v.elements = tableElements
	case l.mode == "line", l.mode == "markdown", l.mode == "html":
		v.elements = math.MaxInt
	default:
		return v
	}
	for i, column := range columns {
		name, _, _ := strings.Cut(column.DeclaredType, "(")
		if name = strings.TrimSpace(name); name == "F32_BLOB" || name == "FLOAT32" {
			v.positions = append(v.positions, i)
		}
	}
	return v
}

// readable returns a row with texts in the place of its vectors.
func (v vectorColumns) readable(row []any) []any {
	if v.positions == nil {
		return row
	}
	row = slices.Clone(row)
	for _, i := range v.positions {
		blob, _ := row[i].([]byte)
		if text, ok := vectorText(blob, v.elements); ok {
			row[i] = text
		}
	}
	return row
}

// vectorText returns the first elements of a vector. vector32 converts a complete text to the same blob. ok is false if the blob
// is no vector, which SQLite permits in any column.
func vectorText(blob []byte, elements int) (text string, ok bool) {
	if len(blob) == 0 || len(blob)%4 != 0 {
		return "", false
	}
	var shown []string
	for element := range slices.Chunk(blob, 4) {
		f := float64(math.Float32frombits(binary.LittleEndian.Uint32(element)))
		if math.IsNaN(f) || math.IsInf(f, 0) {
			return "", false
		}
		if len(shown) < elements {
			shown = append(shown, strconv.FormatFloat(f, 'g', -1, 32))
		}
	}
	if dimensions := len(blob) / 4; dimensions > elements {
		return fmt.Sprintf("[%s,…] (%d dimensions)", strings.Join(shown, ","), dimensions), true
	}
	return "[" + strings.Join(shown, ",") + "]", true
}
