package migrate

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/sqlite"
)

// The messages of the first release are those of command.proto, without the fields that were added later, except for these:
//
//	message Statement { string sql = 1; repeated Argument args = 2; }
//	message Argument  { string name = 1; Value value = 2; }
//	message Value     { oneof kind { sint64 integer = 1; double real = 2; bytes text = 3; bytes blob = 4; } }
//	message Restore   { bytes sha256 = 1; uint64 size = 2; }

// The numbers of the bodies of a command that contain these messages.
const (
	scriptField      = 10
	transactionField = 18
	restoreField     = 20
)

// oldCommand is a decoded command. The arguments in the statements of Command and its Restore have no meaning.
type oldCommand struct {
	*commandpb.Command
	// arguments contains those of each statement of a script, or of each step of a transaction.
	arguments [][]argument
	// file is the SHA-256 of the file of a restore.
	file []byte
}

type argument struct {
	name  string // empty for a positional argument
	value sqlite.Value
}

var errNotOld = errors.New("it is not a command of the first release")

func decode(data []byte) (c oldCommand, err error) {
	c.Command = new(commandpb.Command)
	if err := proto.Unmarshal(data, c.Command); err != nil {
		return c, fmt.Errorf("%w: %w", errNotOld, err)
	}
	if c.Version != 1 || c.Part != 0 || c.Digest != 0 || c.SessionValues != nil || c.Budget != nil ||
		len(c.Session) != 0 && len(c.Session) != command.SessionBytes || !wellFormed(c.Command) {
		return c, errNotOld
	}
	var p parser
	for _, statement := range p.all(p.last(data, scriptField), 1) {
		c.arguments = append(c.arguments, p.arguments(statement))
	}
	for _, step := range p.all(p.last(data, transactionField), 1) {
		c.arguments = append(c.arguments, p.arguments(p.last(step, 1)))
	}
	c.file = p.last(p.last(data, restoreField), 1)
	if p.failed || len(c.arguments) != len(c.GetScript().GetStatements())+len(c.GetTransaction().GetSteps()) ||
		c.GetRestore() != nil && len(c.file) != sha256.Size {
		return c, errNotOld
	}
	return c, nil
}

// wellFormed reports whether the first release had the body of a command, and whether the body has its required parts.
func wellFormed(c *commandpb.Command) bool {
	isToken := func(t *commandpb.MintToken) bool {
		return len(t.GetId()) == command.TokenIDBytes && len(t.GetKey()) == command.TokenKeyBytes
	}
	switch body := c.Body.(type) {
	case *commandpb.Command_Script, *commandpb.Command_Transaction, *commandpb.Command_Restore, *commandpb.Command_Abandon,
		*commandpb.Command_Verify, *commandpb.Command_ChangeSettings:
		return true
	case *commandpb.Command_Bootstrap:
		b := body.Bootstrap
		return b.Member != nil && b.Authority == nil && (b.Token == nil || isToken(b.Token))
	case *commandpb.Command_MintToken:
		return isToken(body.MintToken)
	case *commandpb.Command_UseToken:
		return body.UseToken.Member != nil
	case *commandpb.Command_SetMember:
		return body.SetMember.Member != nil
	case *commandpb.Command_Recover:
		return body.Recover.Survivor != nil
	}
	return false
}

// parser reads fields of encoded messages. It remembers whether one was malformed.
type parser struct{ failed bool }

// field is a field of a message. Its value is number or bytes, depending on its type.
type field struct {
	id     protowire.Number
	kind   protowire.Type
	number uint64
	bytes  []byte
}

func (p *parser) fields(message []byte) (list []field) {
	for len(message) > 0 {
		id, kind, length := protowire.ConsumeField(message)
		if length < 0 {
			p.failed = true
			return nil
		}
		_, _, tag := protowire.ConsumeTag(message)
		f, value := field{id: id, kind: kind}, message[tag:length]
		switch kind {
		case protowire.VarintType:
			f.number, _ = protowire.ConsumeVarint(value)
		case protowire.Fixed64Type:
			f.number, _ = protowire.ConsumeFixed64(value)
		case protowire.BytesType:
			f.bytes, _ = protowire.ConsumeBytes(value)
		}
		list, message = append(list, f), message[length:]
	}
	return list
}

// all returns the values of a repeated field of messages or bytes.
func (p *parser) all(message []byte, id protowire.Number) (values [][]byte) {
	for _, f := range p.fields(message) {
		if f.id == id {
			values, p.failed = append(values, f.bytes), p.failed || f.kind != protowire.BytesType
		}
	}
	return values
}

// last returns the value of a field that is not repeated, or nil if it is missing.
func (p *parser) last(message []byte, id protowire.Number) []byte {
	values := p.all(message, id)
	if len(values) == 0 {
		return nil
	}
	return values[len(values)-1]
}

func (p *parser) arguments(statement []byte) (list []argument) {
	for _, a := range p.all(statement, 2) {
		list = append(list, argument{string(p.last(a, 1)), p.value(p.last(a, 2))})
	}
	return list
}

// value returns NULL for an empty message.
func (p *parser) value(message []byte) (v sqlite.Value) {
	for _, f := range p.fields(message) {
		switch {
		case f.id == 1 && f.kind == protowire.VarintType:
			v = integer(protowire.DecodeZigZag(f.number))
		case f.id == 2 && f.kind == protowire.Fixed64Type:
			v = sqlite.Value{Type: sqlite.Float, Float: math.Float64frombits(f.number)}
		case f.id == 3 && f.kind == protowire.BytesType:
			v = sqlite.Value{Type: sqlite.Text, Bytes: f.bytes}
		case f.id == 4 && f.kind == protowire.BytesType:
			v = blob(f.bytes)
		default:
			p.failed = true
		}
	}
	return v
}
