package wire

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// randomValue returns a random value, often an extreme one.
func randomValue(r *rand.Rand) any {
	switch r.IntN(5) {
	case 0:
		return nil
	case 1:
		return []int64{0, 1, -1, math.MaxInt64, math.MinInt64, int64(r.Uint64())}[r.IntN(6)]
	case 2:
		return []float64{0, math.Copysign(0, -1), math.Inf(1), math.MaxFloat64, math.SmallestNonzeroFloat64, r.NormFloat64()}[r.IntN(6)]
	case 3:
		return string(randomBytes(r))
	default:
		return randomBytes(r)
	}
}

func randomBytes(r *rand.Rand) []byte {
	b := make([]byte, []int{0, 1, 127, 128, 300}[r.IntN(5)])
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

// TestRows proves that rows with all storage classes are unchanged after encoding and decoding.
func TestRows(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		columns, count := 1+r.IntN(8), r.IntN(10)
		var packed []byte
		want := make([][]any, count)
		for i := range want {
			want[i] = make([]any, columns)
			for j := range want[i] {
				want[i][j] = randomValue(r)
			}
			packed = AppendRow(packed, want[i])
		}
		got, err := DecodeRows(packed, columns, count)
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	}
}

// TestRowForm proves the packed format byte by byte, because nodes with different versions use it.
func TestRowForm(t *testing.T) {
	packed := AppendRow(nil, []any{nil, int64(-2), 1.5, "é", []byte{0xff}})
	want := []byte{0, 1, 3, 2, 0, 0, 0, 0, 0, 0, 0xf8, 0x3f, 3, 2, 0xc3, 0xa9, 4, 1, 0xff}
	if !bytes.Equal(packed, want) {
		t.Errorf("got %v, want %v", packed, want)
	}
	if !bytes.Equal(AppendText(nil, []byte("é")), AppendText(nil, "é")) {
		t.Error("text has two forms")
	}
}

// TestRowsRefuse proves that truncated rows, additional bytes and a wrong number of rows are errors.
func TestRowsRefuse(t *testing.T) {
	whole := AppendRow(nil, []any{int64(300), 1.5, "text", []byte("blob")})
	for n := range whole {
		if _, err := DecodeRows(whole[:n], 4, 1); !errors.Is(err, errRow) {
			t.Errorf("%d of %d bytes: %v", n, len(whole), err)
		}
	}
	tests := map[string]struct {
		packed         []byte
		columns, count int
	}{
		"a row too many":     {whole, 4, 2},
		"a row too few":      {append(whole, whole...), 4, 1},
		"bytes behind":       {append(whole, 0), 4, 1},
		"no columns":         {nil, 0, 1},
		"fewer than none":    {nil, 1, -1},
		"unknown class":      {[]byte{5}, 1, 1},
		"endless integer":    {append([]byte{1}, bytes.Repeat([]byte{0xff}, 11)...), 1, 1},
		"length wraps":       {append([]byte{3}, append(bytes.Repeat([]byte{0xff}, 9), 1)...), 1, 1},
		"a count that lies":  {make([]byte, 10), 1, math.MaxInt32},
		"columns that lie":   {make([]byte, 10), math.MaxInt32, 1},
		"no rows, but bytes": {[]byte{0}, 1, 0},
	}
	for name, test := range tests {
		if rows, err := DecodeRows(test.packed, test.columns, test.count); !errors.Is(err, errRow) {
			t.Errorf("%s: %v, %v", name, rows, err)
		}
	}
}

// TestAppendRowPanics proves that a type without a storage class causes a panic.
func TestAppendRowPanics(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("an int was packed")
		}
	}()
	AppendRow(nil, []any{1})
}

// TestCutRow proves that a row can be split after any number of its values, and that malformed rows are neither counted
// nor split.
func TestCutRow(t *testing.T) {
	values := []any{nil, int64(-2), 1.5, "é", []byte{}, []byte{0xff}}
	row := AppendRow(nil, values)
	for n := range len(values) + 1 {
		first, rest, ok := CutRow(row, n)
		if !ok || !bytes.Equal(first, AppendRow(nil, values[:n])) || !bytes.Equal(rest, AppendRow(nil, values[n:])) || cap(first) != len(first) {
			t.Errorf("%d values: %x and %x, %v", n, first, rest, ok)
		}
		if count, err := CountValues(rest); count != len(values)-n || err != nil {
			t.Errorf("%d values are left, and counted are %d: %v", len(values)-n, count, err)
		}
	}
	if _, _, ok := CutRow(row, len(values)+1); ok {
		t.Error("a row was split after more values than it has")
	}
	broken := append(bytes.Clone(row), 3, 5, 'x')
	if _, _, ok := CutRow(broken, len(values)); !ok {
		t.Error("values before a malformed one cannot be split off")
	}
	if _, _, ok := CutRow(broken, len(values)+1); ok {
		t.Error("a malformed value was split off")
	}
	if _, err := CountValues(broken); !errors.Is(err, errRow) || !strings.Contains(err.Error(), "value 7 is incomplete text or an incomplete blob") {
		t.Errorf("counting the values of a malformed row: %v", err)
	}
	if _, _, err := CutValue(broken[len(row):]); !errors.Is(err, errRow) {
		t.Errorf("decoding a malformed value: %v", err)
	}
}

// FuzzCutRow proves for any data that a row can be split after each counted value, that the two parts are the whole
// row, and that its values are those of a result row with the same data.
func FuzzCutRow(f *testing.F) {
	f.Add(AppendRow(nil, []any{nil, int64(-2), 1.5, "é", []byte{0xff}}), uint8(2))
	f.Add([]byte{3, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1}, uint8(1))
	f.Fuzz(func(t *testing.T, row []byte, at uint8) {
		count, err := CountValues(row)
		if err != nil {
			return
		}
		first, rest, ok := CutRow(row, int(at))
		if ok != (int(at) <= count) || ok && !bytes.Equal(append(bytes.Clone(first), rest...), row) {
			t.Fatalf("%x of %d values was split after %d: %v, %x and %x", row, count, at, ok, first, rest)
		}
		if count == 0 {
			return
		}
		rows, err := DecodeRows(row, count, 1)
		if err != nil {
			t.Fatal(err)
		}
		for i, want := range rows[0] {
			var v Value
			if v, row, err = CutValue(row); err != nil {
				t.Fatal(err)
			}
			got := map[Class]any{Null: nil, Integer: v.Integer, Real: v.Real, Text: string(v.Bytes), Blob: v.Bytes}[v.Class]
			if !bytes.Equal(AppendRow(nil, []any{got}), AppendRow(nil, []any{want})) {
				t.Fatalf("value %d is %v, and %v in a result row", i+1, got, want)
			}
		}
	})
}

// FuzzDecodeRows proves that decoding never panics and allocates memory in proportion to the data, and that accepted
// rows have the same values after they are encoded again.
func FuzzDecodeRows(f *testing.F) {
	f.Add(AppendRow(nil, []any{nil, int64(-2), 1.5, "é", []byte{0xff}}), 5, 1)
	f.Add(AppendRow(nil, []any{int64(1), int64(2)}), 1, 2)
	f.Add([]byte{3, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1}, 1, 1)
	f.Fuzz(func(t *testing.T, packed []byte, columns, count int) {
		rows, err := DecodeRows(packed, columns, count)
		if err != nil {
			if !errors.Is(err, errRow) {
				t.Errorf("error without its cause: %v", err)
			}
			return
		}
		var again []byte
		for _, row := range rows {
			again = AppendRow(again, row)
		}
		second, err := DecodeRows(again, columns, count)
		if err != nil || len(second) != count {
			t.Fatalf("packed again: %d rows, %v", len(second), err)
		}
		var third []byte
		for _, row := range second {
			third = AppendRow(third, row)
		}
		if !bytes.Equal(again, third) {
			t.Errorf("%v and %v", again, third)
		}
	})
}

func BenchmarkDecodeRows(b *testing.B) {
	var packed []byte
	for i := range int64(1000) {
		packed = AppendRow(packed, []any{i, "a name of some length", float64(i), []byte("blob")})
	}
	row := make([]any, 4)
	b.SetBytes(int64(len(packed)))
	b.ReportAllocs()
	for b.Loop() {
		d := NewRowDecoder(packed, 4, 1000)
		for d.Next(row) {
		}
		if d.Err() != nil {
			b.Fatal(d.Err())
		}
	}
}

// BenchmarkDecodePage decodes a frame with 50 rows of 11 texts, as the driver does.
func BenchmarkDecodePage(b *testing.B) {
	const count, columns = 50, 11
	rows := &sqlpb.Rows{Id: 1, Count: count}
	for i := range count * columns {
		rows.Packed = AppendText(rows.Packed, bytes.Repeat([]byte{byte(i)}, 100))
	}
	frame, row := &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Rows{Rows: rows}}, make([]any, columns)
	data, err := Marshal(nil, frame)
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		err := Unmarshal(data, frame)
		d := NewRowDecoder(frame.GetRows().GetPacked(), columns, count)
		for d.Next(row) {
		}
		if err != nil || d.Err() != nil {
			b.Fatal(err, d.Err())
		}
		ReleaseBuffer(frame.GetRows().Packed)
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N*count*columns), "ns/value")
}
