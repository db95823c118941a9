package command

import (
	"hash/maphash"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/transport/wire/field"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Decoder decodes the commands of a batch into memory that the next batch uses again. Nearly every command is a script
// of one statement without named arguments, in the form that Encode writes. A Decoder decodes this form itself and
// calls the function Decode for all others, so that both return the same command or the same error for all data.
// BenchmarkDecoder compares them.
//
// The zero Decoder is ready to use. It must be used by one goroutine at a time.
type Decoder struct {
	// simple contains reusable commands. The first used ones are in use.
	simple []*simple
	used   int
	// texts contains SQL texts of earlier commands by their hash, because most commands have one of a few texts. Each
	// text is copied once.
	texts [rememberedTexts]string
	seed  maphash.Seed
}

// Limits of the memory that a Decoder keeps between batches. Decoding is slower above them.
const (
	rememberedTexts   = 64
	maxRememberedText = 4 << 10 // bytes
	maxSimple         = 1024    // commands
)

// Decode is like the function Decode, except that the command may refer to data and is valid until Reset.
func (d *Decoder) Decode(data []byte) (*commandpb.Command, error) {
	if len(data) > MaxBytes {
		return Decode(data) // returns the error
	}
	if d.used == len(d.simple) {
		d.simple = append(d.simple, newSimple())
	}
	s := d.simple[d.used]
	d.used++
	if !s.read(d, data) || check(&s.Command) != nil {
		return Decode(data)
	}
	return &s.Command, nil
}

// Reset ends the use of all commands that were decoded before.
func (d *Decoder) Reset() {
	for _, s := range d.simple[:d.used] {
		s.Session, s.statement.Sql, s.statement.Args = nil, "", nil // these refer to the data of the entries
	}
	if len(d.simple) > maxSimple {
		clear(d.simple[maxSimple:])
		d.simple = d.simple[:maxSimple]
	}
	d.used = 0
}

// text returns sql as a string. ok is false if it is not valid UTF-8, which proto3 requires.
func (d *Decoder) text(sql []byte) (text string, ok bool) {
	if len(sql) > maxRememberedText {
		return string(sql), utf8.Valid(sql)
	}
	if d.seed == (maphash.Seed{}) {
		d.seed = maphash.MakeSeed()
	}
	known := &d.texts[maphash.Bytes(d.seed, sql)%rememberedTexts]
	if *known == string(sql) {
		return *known, true
	}
	if !utf8.Valid(sql) {
		return "", false
	}
	*known = string(sql)
	return *known, true
}

// simple is a command of the simple form, with everything that it points to.
type simple struct {
	commandpb.Command
	values     sqlpb.SessionValues
	body       commandpb.Command_Script
	script     commandpb.Script
	statement  sqlpb.Statement
	statements [1]*sqlpb.Statement
}

func newSimple() *simple {
	s := new(simple)
	s.Body, s.body.Script = &s.body, &s.script
	s.statements[0] = &s.statement
	s.script.Statements = s.statements[:]
	return s
}

// read decodes a Command with the field numbers of command.proto and statement.proto. It returns false unless the data
// have the simple form: each field at most once, in ascending order, and no unknown fields.
func (s *simple) read(d *Decoder, data []byte) bool {
	r := field.Reader{Rest: data}
	version, time := r.Varint(1), r.Varint(2)
	s.Version, s.Time = uint32(version), int64(time)
	s.Seed = r.Fixed64(3)
	s.Session = r.Bytes(4)
	s.Seq = r.Varint(5)
	s.Part = uint32(r.Varint(6))
	s.Digest = r.Fixed64(7)
	if s.SessionValues = nil; r.Next(8, protowire.BytesType) {
		values := field.Reader{Rest: r.Content()}
		s.SessionValues = &s.values
		s.values.ForeignKeys, s.values.LastInsertRowid = values.Varint(1) != 0, int64(values.Varint(2))
		s.values.Changes, s.values.TotalChanges = int64(values.Varint(3)), int64(values.Varint(4))
		s.values.LegacyAlterTable = values.Varint(5) != 0
		if !values.End() {
			return false
		}
	}
	if version > Version || !r.Next(10, protowire.BytesType) {
		return false
	}
	script := field.Reader{Rest: r.Content()}
	if !r.End() || !script.Next(1, protowire.BytesType) {
		return false
	}
	statement := field.Reader{Rest: script.Content()}
	if !script.End() {
		return false
	}
	sql, ok := d.text(statement.Bytes(1))
	s.statement.Sql, s.statement.Args = sql, statement.Bytes(2)
	return ok && statement.End()
}
