package wire

import (
	"fmt"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/wire/field"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Each statement of a session needs one frame to the node and three back. Encoding and decoding them with package proto
// took a tenth of the time of a read by key. The functions below handle the few messages that make up nearly all
// frames. They return false for any other message, and for encodings that differ from those of this program, so that
// package proto handles them. The result is the same in both cases.

// maxListed is the maximum number of columns for which memory is allocated at once. SQLite supports fewer columns, so a
// larger number may be a false claim.
const maxListed = 1 << 15

// Unmarshal decodes the message of a frame into m and replaces its old content. m shares no memory with data. Errors
// are those of package proto, or wrap [ErrFrameTooLarge].
func Unmarshal(data []byte, m proto.Message) error {
	switch m := m.(type) {
	case *sqlpb.ClientFrame:
		if err := checkElements(data); err != nil {
			return err
		}
		if readClientFrame(data, m) {
			return nil
		}
	case *sqlpb.ServerFrame:
		if readServerFrame(data, m) {
			return nil
		}
	}
	return proto.Unmarshal(data, m)
}

// readClientFrame decodes a frame that contains an Execute.
func readClientFrame(data []byte, m *sqlpb.ClientFrame) bool {
	outer := field.Reader{Rest: data}
	if !outer.Next(2, protowire.BytesType) {
		return false
	}
	r := field.Reader{Rest: outer.Content()}
	if !outer.End() {
		return false
	}
	frame := new(struct {
		sqlpb.ClientFrame_Execute
		execute    sqlpb.Execute
		statement  sqlpb.Statement // the first statement, which is nearly always the only one
		statements [1]*sqlpb.Statement
		values     sqlpb.SessionValues
	})
	x := &frame.execute
	frame.Execute, x.Statements = x, frame.statements[:0]
	x.Id = r.Varint(1)
	for r.Next(2, protowire.BytesType) {
		statement := &frame.statement
		if len(x.Statements) > 0 {
			statement = new(sqlpb.Statement)
		}
		if !readStatement(r.Content(), statement) {
			return false
		}
		x.Statements = append(x.Statements, statement)
	}
	x.Atomic = r.Varint(3) != 0
	x.Level = sqlpb.Level(int32(r.Varint(4)))
	x.MinIndex = r.Varint(5)
	x.Seq = r.Varint(6)
	x.TimeoutMs = uint32(r.Varint(7))
	x.MaxStalenessMs = uint32(r.Varint(8))
	x.ReadOnly = r.Varint(9) != 0
	x.InTransaction = r.Varint(10) != 0
	x.Repeated = r.Varint(11) != 0
	if r.Next(12, protowire.BytesType) {
		x.SessionValues = &frame.values
		if !readSessionValues(r.Content(), x.SessionValues) {
			return false
		}
	}
	if !r.End() {
		return false
	}
	proto.Reset(m)
	m.Frame = &frame.ClientFrame_Execute
	return true
}

func readSessionValues(data []byte, v *sqlpb.SessionValues) bool {
	r := field.Reader{Rest: data}
	v.ForeignKeys, v.LastInsertRowid = r.Varint(1) != 0, int64(r.Varint(2))
	v.Changes, v.TotalChanges = int64(r.Varint(3)), int64(r.Varint(4))
	v.LegacyAlterTable = r.Varint(5) != 0
	return r.End()
}

// readStatement decodes a Statement without names.
func readStatement(data []byte, s *sqlpb.Statement) bool {
	r := field.Reader{Rest: data}
	sql := r.Bytes(1)
	if !utf8.Valid(sql) {
		return false // package proto returns the error
	}
	s.Sql = string(sql)
	if r.Next(2, protowire.BytesType) {
		s.Args = clone(r.Content())
	}
	return r.End()
}

// clone copies b like package proto: an empty result is not nil.
func clone(b []byte) []byte { return append(make([]byte, 0, len(b)), b...) }

// readServerFrame decodes a frame that contains Columns, Rows or Done.
func readServerFrame(data []byte, m *sqlpb.ServerFrame) bool {
	outer := field.Reader{Rest: data}
	switch {
	case outer.Next(2, protowire.BytesType):
		frame := new(struct {
			sqlpb.ServerFrame_Columns
			columns sqlpb.Columns
		})
		if !readColumns(outer.Content(), &frame.columns) || !outer.End() {
			return false
		}
		frame.Columns = &frame.columns
		proto.Reset(m)
		m.Frame = &frame.ServerFrame_Columns
	case outer.Next(3, protowire.BytesType):
		frame := new(struct {
			sqlpb.ServerFrame_Rows
			rows sqlpb.Rows
		})
		r := field.Reader{Rest: outer.Content()}
		frame.rows.Id, frame.rows.Count = r.Varint(1), uint32(r.Varint(2))
		if r.Next(3, protowire.BytesType) {
			frame.rows.Packed = clone(r.Content())
		}
		if !r.End() || !outer.End() {
			return false
		}
		frame.Rows = &frame.rows
		proto.Reset(m)
		m.Frame = &frame.ServerFrame_Rows
	case outer.Next(4, protowire.BytesType):
		frame := new(struct {
			sqlpb.ServerFrame_Done
			done sqlpb.Done
		})
		r := field.Reader{Rest: outer.Content()}
		d := &frame.done
		d.Id, d.RowsAffected, d.LastInsertId, d.Index = r.Varint(1), int64(r.Varint(2)), int64(r.Varint(3)), r.Varint(4)
		d.More, d.Wrote, d.Transaction = r.Varint(5) != 0, r.Varint(6) != 0, sqlpb.Transaction(int32(r.Varint(7)))
		if r.Next(8, protowire.BytesType) {
			d.SessionValues = new(sqlpb.SessionValues)
			if !readSessionValues(r.Content(), d.SessionValues) {
				return false
			}
		}
		if !r.End() || !outer.End() {
			return false
		}
		frame.Done = d
		proto.Reset(m)
		m.Frame = &frame.ServerFrame_Done
	default:
		return false
	}
	return true
}

func readColumns(data []byte, c *sqlpb.Columns) bool {
	r := field.Reader{Rest: data}
	c.Id = r.Varint(1)
	count := 0
	for columns := r; columns.Next(2, protowire.BytesType); count++ {
		columns.Content()
	}
	if count == 0 || count > maxListed {
		return r.End()
	}
	memory := make([]sqlpb.Column, count)
	c.Columns = make([]*sqlpb.Column, 0, count)
	for i := range memory {
		r.Next(2, protowire.BytesType)
		column := field.Reader{Rest: r.Content()}
		name, declared := column.Bytes(1), column.Bytes(2)
		if !column.End() || !utf8.Valid(name) || !utf8.Valid(declared) {
			return false
		}
		memory[i].Name, memory[i].DeclaredType = string(name), string(declared)
		c.Columns = append(c.Columns, &memory[i])
	}
	return r.End()
}

// Marshal appends the encoding of m, which is the same for equal messages. Errors are those of package proto.
func Marshal(dst []byte, m proto.Message) ([]byte, error) {
	if w, ok := writeFrequent(field.Writer{Data: dst}, m); ok && !w.Invalid {
		return w.Data, nil
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, m)
}

// writeFrequent encodes an Execute, or a frame that contains Execute, Columns, Rows or Done.
func writeFrequent(w field.Writer, m proto.Message) (_ field.Writer, ok bool) {
	from := len(w.Data)
	switch m := m.(type) {
	case *sqlpb.Execute:
		return writeExecute(w, m), true
	case *sqlpb.ClientFrame:
		if x := m.GetExecute(); x != nil {
			return writeExecute(w, x).Enclose(2, from).Unknown(m), true
		}
	case *sqlpb.ServerFrame:
		if c := m.GetColumns(); c != nil {
			return writeColumns(w, c).Enclose(2, from).Unknown(m), true
		}
		if r := m.GetRows(); r != nil {
			return w.Varints(1, r.Id, uint64(r.Count)).Bytes(3, r.Packed).Unknown(r).Enclose(3, from).Unknown(m), true
		}
		if d := m.GetDone(); d != nil {
			w = w.Varints(1, d.Id, uint64(d.RowsAffected), uint64(d.LastInsertId), d.Index, flag(d.More), flag(d.Wrote), uint64(d.Transaction))
			return w.SessionValues(8, d.SessionValues).Unknown(d).Enclose(4, from).Unknown(m), true
		}
	}
	return w, false
}

func writeExecute(w field.Writer, x *sqlpb.Execute) field.Writer {
	w = w.Varints(1, x.Id).Statements(2, x.Statements)
	w = w.Varints(3, flag(x.Atomic), uint64(x.Level), x.MinIndex, x.Seq, uint64(x.TimeoutMs), uint64(x.MaxStalenessMs),
		flag(x.ReadOnly), flag(x.InTransaction), flag(x.Repeated))
	return w.SessionValues(12, x.SessionValues).Varints(13, flag(x.Heavy)).String(14, x.Key).Unknown(x)
}

func writeColumns(w field.Writer, c *sqlpb.Columns) field.Writer {
	w = w.Varints(1, c.Id)
	for _, column := range c.Columns {
		from := len(w.Data)
		w = w.String(1, column.GetName()).String(2, column.GetDeclaredType()).Unknown(column).Enclose(2, from)
	}
	return w.Unknown(c)
}

// flag returns the varint of a bool field.
func flag(b bool) uint64 { return protowire.EncodeBool(b) }

// unmarshal is like Unmarshal, but its errors wrap ErrFrame.
func unmarshal(frame []byte, m proto.Message) error {
	if err := Unmarshal(frame, m); err != nil {
		return fmt.Errorf("%w: %d bytes are not a %s: %w", ErrFrame, len(frame), name(m), err)
	}
	return nil
}
