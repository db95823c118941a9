package indexcheck

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/maphash"
	"math"

	"github.com/rsqld/rsqld/db/sqlite"
)

// integerLimit is the smallest real that is above all integers.
const integerLimit = 1 << 63

// normalized converts a real that equals an integer to this integer. SQLite stores such a number in either form.
func normalized(v sqlite.Value) sqlite.Value {
	if v.Type == sqlite.Float && v.Float >= -integerLimit && v.Float < integerLimit && v.Float == math.Trunc(v.Float) {
		return sqlite.Value{Type: sqlite.Integer, Int: int64(v.Float)}
	}
	return v
}

// ranks contains the order of the storage classes (sqlite.org/datatype3.html#sort_order).
var ranks = [...]int{sqlite.Null: 0, sqlite.Integer: 1, sqlite.Float: 1, sqlite.Text: 2, sqlite.Blob: 3}

// compare compares two normalized values as SQLite does.
func compare(a, b sqlite.Value, texts collation) int {
	switch {
	case ranks[a.Type] != ranks[b.Type]:
		return cmp.Compare(ranks[a.Type], ranks[b.Type])
	case a.Type == sqlite.Text:
		return texts(a.Bytes, b.Bytes)
	case a.Type == sqlite.Blob:
		return bytes.Compare(a.Bytes, b.Bytes)
	case a.Type == sqlite.Null:
		return 0
	case a.Type == sqlite.Integer && b.Type == sqlite.Integer:
		return cmp.Compare(a.Int, b.Int)
	case a.Type == sqlite.Float && b.Type == sqlite.Float:
		return cmp.Compare(a.Float, b.Float)
	case a.Type == sqlite.Float:
		return -compare(b, a, texts)
	case float64(a.Int) <= b.Float: // equal only if the integer is rounded up to integerLimit
		return -1
	}
	return 1
}

// collation compares two texts.
type collation func(a, b []byte) int

// collations contains those of SQLite, by their folded names.
var collations = map[string]collation{
	"binary": bytes.Compare,
	"nocase": compareNoCase,
	"rtrim":  func(a, b []byte) int { return bytes.Compare(bytes.TrimRight(a, " "), bytes.TrimRight(b, " ")) },
}

// compareNoCase folds ASCII letters. After a zero byte, only the lengths count.
func compareNoCase(a, b []byte) int {
	for i := range min(len(a), len(b)) {
		if order := cmp.Compare(lower(a[i]), lower(b[i])); order != 0 {
			return order
		}
		if a[i] == 0 {
			break
		}
	}
	return cmp.Compare(len(a), len(b))
}

func lower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}

// hasher hashes entries of normalized values.
type hasher struct {
	seed    maphash.Seed
	encoded []byte
}

func (h *hasher) hash(entry []sqlite.Value) uint64 {
	b := h.encoded[:0]
	for _, v := range entry {
		b = append(b, byte(v.Type))
		switch v.Type {
		case sqlite.Integer:
			b = binary.LittleEndian.AppendUint64(b, uint64(v.Int))
		case sqlite.Float:
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(v.Float))
		case sqlite.Text, sqlite.Blob:
			b = append(binary.LittleEndian.AppendUint64(b, uint64(len(v.Bytes))), v.Bytes...)
		}
	}
	h.encoded = b
	return maphash.Bytes(h.seed, b)
}

// sum identifies a set of entries in any order.
type sum struct{ count, hashes uint64 }

func (s *sum) add(hash uint64) {
	s.count++
	s.hashes += hash
}
