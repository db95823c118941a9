package field

import (
	"encoding/binary"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Writer encodes fields. Its methods return the extended Writer, like append. They skip values that are zero or empty, as
// proto3 requires.
type Writer struct {
	// Data contains the encoded fields.
	Data []byte
	// Invalid reports that a string was not valid UTF-8, which proto3 requires.
	Invalid bool
}

// Varints appends consecutive varint fields, the first of which has the given number.
func (w Writer) Varints(first protowire.Number, values ...uint64) Writer {
	for i, v := range values {
		if v != 0 {
			w.Data = protowire.AppendVarint(protowire.AppendTag(w.Data, first+protowire.Number(i), protowire.VarintType), v)
		}
	}
	return w
}

// Fixed64 appends a fixed64 field.
func (w Writer) Fixed64(number protowire.Number, v uint64) Writer {
	if v != 0 {
		w.Data = protowire.AppendFixed64(protowire.AppendTag(w.Data, number, protowire.Fixed64Type), v)
	}
	return w
}

// Bytes appends a bytes field.
func (w Writer) Bytes(number protowire.Number, content []byte) Writer {
	if len(content) > 0 {
		w.Data = protowire.AppendBytes(protowire.AppendTag(w.Grow(len(content)).Data, number, protowire.BytesType), content)
	}
	return w
}

// String appends a string field.
func (w Writer) String(number protowire.Number, text string) Writer {
	if text == "" {
		return w
	}
	return w.Element(number, text)
}

// Element appends an element of a repeated string field, also an empty one.
func (w Writer) Element(number protowire.Number, text string) Writer {
	w.Data = protowire.AppendString(protowire.AppendTag(w.Grow(len(text)).Data, number, protowire.BytesType), text)
	w.Invalid = w.Invalid || !utf8.ValidString(text)
	return w
}

// Grow makes room for n bytes. If it allocates, it leaves room for some more fields, so that large content is not copied again.
func (w Writer) Grow(n int) Writer {
	const spare = 128
	if n > cap(w.Data)-len(w.Data) {
		w.Data = slices.Grow(w.Data, n+spare)
	}
	return w
}

// Unknown appends the fields of m that this program does not know. They come from a newer version and follow all others.
func (w Writer) Unknown(m proto.Message) Writer {
	w.Data = append(w.Data, m.ProtoReflect().GetUnknown()...)
	return w
}

// Enclose makes the fields in Data[from:] the content of a message field, also if there are none.
func (w Writer) Enclose(number protowire.Number, from int) Writer {
	var memory [2 * binary.MaxVarintLen64]byte
	header := protowire.AppendVarint(protowire.AppendTag(memory[:0], number, protowire.BytesType), uint64(len(w.Data)-from))
	return w.insert(from, header)
}

// Frame inserts the length of Data[from:] before it.
func (w Writer) Frame(from int) Writer {
	var memory [binary.MaxVarintLen64]byte
	return w.insert(from, protowire.AppendVarint(memory[:0], uint64(len(w.Data)-from)))
}

func (w Writer) insert(at int, b []byte) Writer {
	w.Data = append(w.Data, b...)
	copy(w.Data[at+len(b):], w.Data[at:])
	copy(w.Data[at:], b)
	return w
}

// Statements appends a repeated field of statements, which sessions and log entries contain.
func (w Writer) Statements(number protowire.Number, statements []*sqlpb.Statement) Writer {
	for _, s := range statements {
		from := len(w.Data)
		w = w.String(1, s.GetSql()).Bytes(2, s.GetArgs())
		for _, name := range s.GetNames() {
			w = w.Element(3, name)
		}
		w = w.Unknown(s).Enclose(number, from)
	}
	return w
}

// SessionValues appends a field with the values of a session, unless v is nil.
func (w Writer) SessionValues(number protowire.Number, v *sqlpb.SessionValues) Writer {
	if v == nil {
		return w
	}
	from := len(w.Data)
	w = w.Varints(1, protowire.EncodeBool(v.ForeignKeys), uint64(v.LastInsertRowid), uint64(v.Changes), uint64(v.TotalChanges),
		protowire.EncodeBool(v.LegacyAlterTable), protowire.EncodeBool(v.DeferForeignKeys), uint64(v.Switches))
	return w.Unknown(v).Enclose(number, from)
}
