package wire

import (
	"bytes"
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The lists of a frame are refused above their limits, also if a client sends one in several parts, which the decoder joins.
func TestElements(t *testing.T) {
	execute := func(statements ...*sqlpb.Statement) *sqlpb.ClientFrame {
		return &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Execute{Execute: &sqlpb.Execute{Statements: statements}}}
	}
	control := func(c *sqlpb.Control) *sqlpb.ClientFrame {
		return &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Control{Control: c}}
	}
	for frame, most := range map[*sqlpb.ClientFrame]int{
		execute(&sqlpb.Statement{}):                            maxElements,
		execute(&sqlpb.Statement{Names: make([]string, 1024)}): maxNames / 1024,
		control(&sqlpb.Control{Args: []string{""}}):            maxElements,
		control(&sqlpb.Control{Data: [][]byte{nil}}):           maxElements,
	} {
		part, err := proto.Marshal(frame)
		if err != nil {
			t.Fatal(err)
		}
		if err := checkElements(bytes.Repeat(part, most)); err != nil {
			t.Errorf("%.40v: %v", frame, err)
		}
		if err := Unmarshal(bytes.Repeat(part, most+1), new(sqlpb.ClientFrame)); !errors.Is(err, ErrFrameTooLarge) {
			t.Errorf("%.40v above the limit: %v", frame, err)
		}
	}
}
