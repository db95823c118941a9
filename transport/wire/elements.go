package wire

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// An element of a list needs two bytes in a frame and up to 120 in memory. The lists of a client's frame are therefore counted
// before it is decoded.
const (
	// maxElements is the maximum number of statements or of arguments of a command. It is above the highest max_statements, so
	// that the node can refuse most requests without ending their session.
	maxElements = 200_000
	// maxNames is the maximum number of named arguments of all statements.
	maxNames = 4 << 20
)

// Numbers of fields in sql.proto and statement.proto.
const (
	fieldExecute, fieldControl = 2, 5
	fieldStatements            = 2
	fieldNames                 = 3
	fieldArgs, fieldData       = 3, 5
)

// checkElements returns an error if the lists in an encoded ClientFrame are too long.
func checkElements(frame []byte) error {
	if len(frame) <= maxElements {
		return nil
	}
	elements, names := 0, 0
	for kind, request := range delimited(frame) {
		if kind != fieldExecute && kind != fieldControl {
			continue
		}
		for number, content := range delimited(request) {
			switch {
			case kind == fieldControl && (number == fieldArgs || number == fieldData):
				elements++
			case kind == fieldExecute && number == fieldStatements:
				elements++
				for number := range delimited(content) {
					if number == fieldNames {
						names++
					}
				}
			}
			if elements > maxElements {
				return fmt.Errorf("%w: it has more than %d statements or arguments of a command (limit max_statements): send several requests", ErrFrameTooLarge, maxElements)
			}
		}
	}
	if names > maxNames {
		return fmt.Errorf("%w: it has more than %d named arguments (limit max_names): send several requests", ErrFrameTooLarge, maxNames)
	}
	return nil
}

// delimited yields the fields of a message that have a length. It ends at a malformed field, which the decoder reports.
func delimited(message []byte) func(yield func(protowire.Number, []byte) bool) {
	return func(yield func(protowire.Number, []byte) bool) {
		for rest := message; len(rest) > 0; {
			number, kind, tag := protowire.ConsumeTag(rest)
			if tag < 0 {
				return
			}
			size := protowire.ConsumeFieldValue(number, kind, rest[tag:])
			if size < 0 {
				return
			}
			if kind == protowire.BytesType {
				if content, _ := protowire.ConsumeBytes(rest[tag:]); !yield(number, content) {
					return
				}
			}
			rest = rest[tag+size:]
		}
	}
}
