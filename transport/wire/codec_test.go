package wire

import (
	"bytes"
	"math"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// frequent returns the frames that the generated code handles, with extreme values.
func frequent() []proto.Message {
	var messages []proto.Message
	for _, args := range [][]byte{nil, {}, {0}, make([]byte, 300)} {
		messages = append(messages, executes(&sqlpb.Statement{Sql: "select ?", Args: args}))
	}
	statement := &sqlpb.Statement{Sql: "insert into t values(?, ?)", Args: AppendRow(nil, []any{nil, int64(math.MinInt64), math.NaN(), "a\xffb\x00", []byte{}})}
	named := &sqlpb.Statement{Sql: "select :a", Args: []byte{0}, Names: []string{"a"}}
	whole := executes(statement, &sqlpb.Statement{}, named, &sqlpb.Statement{Sql: "ü"})
	x := whole.GetExecute()
	x.Atomic, x.Level, x.MinIndex, x.Seq, x.TimeoutMs, x.MaxStalenessMs = true, sqlpb.Level_LEVEL_STRONG, math.MaxUint64, 7, math.MaxUint32, 1
	x.ReadOnly, x.InTransaction, x.SessionValues = true, true, &sqlpb.SessionValues{ForeignKeys: true, LastInsertRowid: -1, Changes: 2, TotalChanges: 300}
	odd := executes(&sqlpb.Statement{Sql: strings.Repeat("x", 200)})
	odd.GetExecute().Level = -1
	messages = append(messages, whole, odd, executes(), executes(nil), new(sqlpb.ClientFrame),
		&sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Ping{Ping: &sqlpb.Ping{Id: 1}}})
	for _, columns := range [][]*sqlpb.Column{
		nil, {{}}, {{Name: "a", DeclaredType: "INTEGER"}, {Name: strings.Repeat("ä", 100)}, {DeclaredType: "x"}, {}},
	} {
		messages = append(messages, answer(&sqlpb.ServerFrame_Columns{Columns: &sqlpb.Columns{Id: uint64(len(columns)), Columns: columns}}))
	}
	for _, packed := range [][]byte{nil, {}, {0}, make([]byte, 70_000)} {
		messages = append(messages, answer(&sqlpb.ServerFrame_Rows{Rows: &sqlpb.Rows{Id: 3, Count: uint32(len(packed)), Packed: packed}}))
	}
	messages = append(messages, new(sqlpb.ServerFrame),
		answer(&sqlpb.ServerFrame_Done{Done: &sqlpb.Done{}}), answer(&sqlpb.ServerFrame_Pong{Pong: &sqlpb.Pong{Id: 3}}),
		answer(&sqlpb.ServerFrame_Done{Done: &sqlpb.Done{Id: 1, RowsAffected: -1, LastInsertId: math.MinInt64, Index: math.MaxUint64, More: true, Wrote: true,
			Transaction: sqlpb.Transaction_TRANSACTION_FAILED}}),
		answer(&sqlpb.ServerFrame_Done{Done: &sqlpb.Done{Transaction: -1, SessionValues: new(sqlpb.SessionValues)}}),
		answer(&sqlpb.ServerFrame_Done{Done: &sqlpb.Done{SessionValues: &sqlpb.SessionValues{LastInsertRowid: math.MinInt64, TotalChanges: 1}}}),
		answer(&sqlpb.ServerFrame_Error{Error: &sqlpb.Error{Id: 1, Message: "no", Offset: -1}}))
	return messages
}

func executes(statements ...*sqlpb.Statement) *sqlpb.ClientFrame {
	return &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Execute{Execute: &sqlpb.Execute{Id: 9, Statements: statements}}}
}

// answer returns a frame. kind is the value of a field of ServerFrame.
func answer(kind any) *sqlpb.ServerFrame {
	m := new(sqlpb.ServerFrame)
	switch kind := kind.(type) {
	case *sqlpb.ServerFrame_Columns:
		m.Frame = kind
	case *sqlpb.ServerFrame_Rows:
		m.Frame = kind
	case *sqlpb.ServerFrame_Done:
		m.Frame = kind
	case *sqlpb.ServerFrame_Pong:
		m.Frame = kind
	case *sqlpb.ServerFrame_Error:
		m.Frame = kind
	}
	return m
}

// encoded returns the encoding by package proto. Messages with equal encodings are equal, including NaN and -0.
func encoded(t *testing.T, m proto.Message) []byte {
	t.Helper()
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// decodeBoth decodes data with both functions into messages that have other content.
func decodeBoth(t *testing.T, data []byte, a, b proto.Message) {
	t.Helper()
	got, want := Unmarshal(data, a), proto.Unmarshal(data, b)
	if got == nil && want != nil {
		// The generated code ignores the bits of a number beyond 64. Nothing malformed remains in the message.
		again := encoded(t, a)
		if len(again) != len(data) || proto.Unmarshal(again, b) != nil {
			t.Fatalf("%x is decoded as %v, and package proto says %v", data, a, want)
		}
		return
	}
	if (got == nil) != (want == nil) || got != nil && got.Error() != want.Error() {
		t.Fatalf("%x: Unmarshal says %v, package proto %v", data, got, want)
	}
	if got == nil && !bytes.Equal(encoded(t, a), encoded(t, b)) {
		t.Fatalf("%x: Unmarshal gives %v, package proto %v", data, a, b)
	}
}

// checkCodec proves that codec.go and package proto decode data to the same messages, as frames of both directions, and
// encode these to the same data.
func checkCodec(t *testing.T, data []byte) {
	t.Helper()
	for _, m := range []proto.Message{executes(&sqlpb.Statement{Sql: "old"}), answer(&sqlpb.ServerFrame_Done{Done: &sqlpb.Done{Id: 77}})} {
		if decodeBoth(t, data, m, m.ProtoReflect().New().Interface()); proto.Unmarshal(data, m) == nil {
			encodeBoth(t, m)
		}
	}
}

func encodeBoth(t *testing.T, m proto.Message) {
	t.Helper()
	framed, err := AppendFrame([]byte("before"), m)
	if err != nil {
		t.Fatal(err)
	}
	want := encoded(t, m)
	if !bytes.Equal(framed, append(protowire.AppendVarint([]byte("before"), uint64(len(want))), want...)) {
		t.Fatalf("%v is written as %x, and by package proto as %x", m, framed, want)
	}
}

// TestCodec proves that codec.go and package proto agree on frames that are complete, truncated, changed, repeated, or
// have fields of a newer version.
func TestCodec(t *testing.T) {
	newer := protowire.AppendString(protowire.AppendTag(nil, 99, protowire.BytesType), "new")
	for _, m := range frequent() {
		data := encoded(t, m)
		encodeBoth(t, m)
		checkCodec(t, data)
		checkCodec(t, append(bytes.Clone(data), data...))
		checkCodec(t, append(bytes.Clone(data), newer...))
		if len(data) > 1000 {
			continue
		}
		for i := range data {
			checkCodec(t, data[:i])
			for _, flip := range []byte{0x01, 0x08, 0x80, 0xff} {
				changed := bytes.Clone(data)
				changed[i] ^= flip
				checkCodec(t, changed)
			}
		}
		// Package proto keeps an unknown field of a newer version, and so must forwarded frames.
		tag, number := protowire.ConsumeVarint(data)
		if content, n := protowire.ConsumeBytes(data[min(max(number, 0), len(data)):]); n > 0 {
			inner := append(bytes.Clone(content), newer...)
			checkCodec(t, protowire.AppendBytes(protowire.AppendVarint(nil, tag), inner))
		}
	}
}

// TestCodecRefusesText proves that a string that is not UTF-8 is not encoded.
func TestCodecRefusesText(t *testing.T) {
	for _, m := range []proto.Message{
		executes(&sqlpb.Statement{Sql: "\xff"}, &sqlpb.Statement{Sql: "valid"}), executes(&sqlpb.Statement{Names: []string{"\xff"}}),
		answer(&sqlpb.ServerFrame_Columns{Columns: &sqlpb.Columns{Columns: []*sqlpb.Column{{Name: "\xff"}}}}),
	} {
		if got, err := AppendFrame([]byte("before"), m); err == nil || string(got) != "before" {
			t.Errorf("%v is written as %q: %v", m, got, err)
		}
	}
}

// TestCodecEveryField proves that codec.go handles every field of its messages, also after a change of the protocol:
// each field is set separately, including those of nested messages.
func TestCodecEveryField(t *testing.T) {
	for _, whole := range []proto.Message{
		executes(), answer(&sqlpb.ServerFrame_Columns{Columns: &sqlpb.Columns{}}), answer(&sqlpb.ServerFrame_Rows{Rows: &sqlpb.Rows{}}),
		answer(&sqlpb.ServerFrame_Done{Done: &sqlpb.Done{}}),
	} {
		frame := whole.ProtoReflect()
		kind := frame.WhichOneof(frame.Descriptor().Oneofs().ByName("frame"))
		eachField(frame.Get(kind).Message(), func() {
			data := encoded(t, whole)
			checkCodec(t, data)
			if got, want := reflect.New(reflect.TypeOf(whole).Elem()).Interface().(proto.Message), whole; Unmarshal(data, got) != nil || !proto.Equal(got, want) {
				t.Errorf("%v became %v", want, got)
			}
		})
	}
}

// TestCodecChecksEveryText proves that no string of a frame escapes the check of UTF-8, in either direction.
func TestCodecChecksEveryText(t *testing.T) {
	for _, whole := range []proto.Message{new(sqlpb.ClientFrame), new(sqlpb.ServerFrame)} {
		texts := 0
		eachField(whole.ProtoReflect(), func() {
			data := bytes.ReplaceAll(encoded(t, whole), []byte("x"), []byte("\xff"))
			invalid := whole.ProtoReflect().New().Interface()
			if proto.Unmarshal(data, invalid) == nil {
				return
			}
			texts++
			if Unmarshal(data, invalid) == nil {
				t.Errorf("%q is decoded", data)
			}
			proto.Reset(invalid)
			if invalid.(generated).UnmarshalVT(data) != nil {
				return // the changed byte was not part of a string
			}
			if _, err := Marshal(nil, invalid); err == nil {
				t.Errorf("%q is encoded", data)
			}
		})
		if texts < 3 {
			t.Errorf("a %s has only %d strings", name(whole), texts)
		}
	}
}

// eachField calls visit with each field of m set in turn.
func eachField(m protoreflect.Message, visit func()) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case f.IsList() && f.Message() != nil:
			list := m.Mutable(f).List()
			eachField(list.AppendMutable().Message(), visit)
		case f.Message() != nil:
			eachField(m.Mutable(f).Message(), visit)
		case f.IsList() && f.Kind() == protoreflect.BytesKind:
			m.Mutable(f).List().Append(protoreflect.ValueOfBytes([]byte("x")))
		case f.IsList() && f.Kind() == protoreflect.StringKind:
			m.Mutable(f).List().Append(protoreflect.ValueOfString("x"))
		case f.IsList(): // of numbers
		case f.Enum() != nil:
			m.Set(f, protoreflect.ValueOfEnum(1))
		default:
			m.Set(f, map[protoreflect.Kind]protoreflect.Value{
				protoreflect.BoolKind: protoreflect.ValueOfBool(true), protoreflect.StringKind: protoreflect.ValueOfString("x"),
				protoreflect.BytesKind: protoreflect.ValueOfBytes([]byte("x")), protoreflect.DoubleKind: protoreflect.ValueOfFloat64(1),
				protoreflect.Int64Kind: protoreflect.ValueOfInt64(1), protoreflect.Sint64Kind: protoreflect.ValueOfInt64(1),
				protoreflect.Uint64Kind: protoreflect.ValueOfUint64(1), protoreflect.Uint32Kind: protoreflect.ValueOfUint32(1),
				protoreflect.Int32Kind: protoreflect.ValueOfInt32(1), protoreflect.Sint32Kind: protoreflect.ValueOfInt32(1),
				protoreflect.Fixed64Kind: protoreflect.ValueOfUint64(1),
			}[f.Kind()])
		}
		visit()
		m.Clear(fields.Get(i))
	}
}

// TestCodecShares proves that a message shares no memory with the data from which it was decoded, because the next
// frame overwrites the data.
func TestCodecShares(t *testing.T) {
	for _, m := range frequent() {
		data := encoded(t, m)
		before := bytes.Clone(data)
		got := m.ProtoReflect().New().Interface()
		if err := Unmarshal(data, got); err != nil {
			t.Fatal(err)
		}
		clear(data)
		if !bytes.Equal(encoded(t, got), before) {
			t.Errorf("%v changed with the decoded data", m)
		}
	}
}

// FuzzCodec runs checkCodec with any data.
func FuzzCodec(f *testing.F) {
	for _, m := range frequent() {
		data, err := proto.Marshal(m)
		if err != nil {
			f.Fatal(err)
		}
		if len(data) < 1000 {
			f.Add(data)
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) { checkCodec(t, data) })
}

// BenchmarkCodec measures the frames of a read by key: one request, three frames in the answer.
func BenchmarkCodec(b *testing.B) {
	request := executes(&sqlpb.Statement{Sql: "SELECT a, b FROM t WHERE id = ?", Args: AppendInteger(nil, 7)})
	asked, err := proto.Marshal(request)
	if err != nil {
		b.Fatal(err)
	}
	answers := []*sqlpb.ServerFrame{
		answer(&sqlpb.ServerFrame_Columns{Columns: &sqlpb.Columns{Id: 1, Columns: []*sqlpb.Column{{Name: "a"}, {Name: "b", DeclaredType: "TEXT"}}}}),
		answer(&sqlpb.ServerFrame_Rows{Rows: &sqlpb.Rows{Id: 1, Count: 1, Packed: make([]byte, 20)}}),
		answer(&sqlpb.ServerFrame_Done{Done: &sqlpb.Done{Id: 1, Index: 12345}}),
	}
	for name, unmarshal := range map[string]func([]byte, proto.Message) error{"codec": Unmarshal, "proto": proto.Unmarshal} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			out := make([]byte, 1, 256)
			for b.Loop() {
				if err := unmarshal(asked, new(sqlpb.ClientFrame)); err != nil {
					b.Fatal(err)
				}
				for _, m := range answers {
					if name == "codec" {
						out, err = AppendFrame(out[:0], m)
					} else {
						out, err = proto.MarshalOptions{}.MarshalAppend(out[:1], m)
					}
					if err != nil {
						b.Fatal(err)
					}
					if err := unmarshal(out[1:], new(sqlpb.ServerFrame)); err != nil {
						b.Fatal(err)
					}
				}
			}
		})
	}
}
