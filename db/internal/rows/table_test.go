package rows

import (
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/transport/wire"
)

type key struct {
	Hash uint64 `column:"hash"`
}

type sample struct {
	key
	Small   int8    `column:"small"`
	Lag     *uint32 `column:"lag"`
	Name    string  `column:"name,null"`
	Seconds float64 `column:"seconds"`
	Piece   []byte  `column:"piece"`
	List    []int   `column:"list,json"`
	Voter   bool    `column:"voter,optional"`
}

var (
	names  = strings.Fields("hash small lag name seconds piece list voter")
	full   = sample{key{math.MaxUint64}, -3, new(uint32(0)), "n1", 1.5, []byte{7}, []int{1, 2}, true}
	values = []any{int64(-1), int64(-3), int64(0), "n1", 1.5, []byte{7}, "[1,2]", int64(1)}
)

func TestEncode(t *testing.T) {
	want := &Table{names, [][]any{values, {int64(0), int64(0), nil, nil, 0.0, []byte(nil), "null", int64(0)}}}
	if got := Encode(full, sample{}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

func TestDecodeGoesByName(t *testing.T) {
	later, row := append(slices.Clone(names), "new"), append(slices.Clone(values), "x")
	slices.Reverse(later)
	slices.Reverse(row)
	if got, err := Decode[sample](later, row); err != nil || !reflect.DeepEqual(got, full) {
		t.Errorf("with another order and a further column: %+v, %v", got, err)
	}
	if got, err := Decode[sample](names[:7], values[:7]); err != nil || got.Voter {
		t.Errorf("without an optional column: %+v, %v", got, err)
	}
	if _, err := Decode[sample](names[1:], values[1:]); err == nil || !strings.Contains(err.Error(), "hash is missing") {
		t.Errorf("without a required column: %v", err)
	}
}

func TestDecodeRefusesWrongValues(t *testing.T) {
	for i, wrong := range []any{nil, int64(128), int64(-1), []byte("n1"), int64(1), "x", "[1,", int64(2)} {
		row := slices.Clone(values)
		row[i] = wrong
		if _, err := Decode[sample](names, row); err == nil || !strings.Contains(err.Error(), "column "+names[i]) {
			t.Errorf("%s = %#v: %v", names[i], wrong, err)
		}
	}
}

// A row that is accepted keeps its integers.
func FuzzDecode(f *testing.F) {
	f.Add(strings.Join(names, " "), wire.AppendRow(nil, values))
	f.Fuzz(func(t *testing.T, header string, packed []byte) {
		sent := strings.Split(header, " ")
		table, err := wire.DecodeRows(packed, len(sent), 1)
		if err != nil {
			return
		}
		one, err := Decode[sample](sent, table[0])
		if err != nil {
			return
		}
		for i, value := range Values(one) {
			_, isInteger := value.(int64)
			if at := slices.Index(sent, names[i]); isInteger && at >= 0 && table[0][at] != value {
				t.Errorf("%s = %v becomes %v", names[i], table[0][at], value)
			}
		}
	})
}
