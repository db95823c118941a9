package tabular

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
)

// object is one record of JSON.
type object struct {
	members []member
	line    int
	number  int64
}

// member is a member of an object. Its value is valid JSON.
type member struct {
	name  string
	value []byte
}

// jsonReader reads objects that follow each other or are the elements of arrays. It only finds their ends, so that it knows their
// lines and keeps one at a time; encoding/json decides what is valid.
type jsonReader struct {
	r      *bufio.Reader
	line   int // of the next byte, from 1
	object object
	text   []byte
	// last is the last token outside of the objects: '[', ',' or '}' in an array, and otherwise 0.
	last  byte
	array bool // an array has begun
}

func newJSONReader(r io.Reader) *jsonReader {
	return &jsonReader{r: bufio.NewReaderSize(r, bufferSize), line: 1}
}

func (j *jsonReader) readByte() (byte, error) {
	b, err := j.r.ReadByte()
	if b == '\r' {
		if next, _ := j.r.Peek(1); string(next) != "\n" { // a source repeats its error, so the next read returns it
			j.line++
		}
	} else if b == '\n' {
		j.line++
	}
	return b, err
}

// read returns the next object, or io.EOF. It is valid until the next call. Its line is set also after an error.
func (j *jsonReader) read() (object, error) {
	j.object = object{members: j.object.members[:0], number: j.object.number + 1}
	for {
		b, err := j.readByte()
		j.object.line = j.line
		switch {
		case err == io.EOF && j.last != 0:
			return j.object, errors.New("the JSON array has no closing bracket: the file is incomplete")
		case err != nil:
			return j.object, err
		case b == ' ' || b == '\t' || b == '\r' || b == '\n':
		case b == '[' && j.last == 0:
			j.last, j.array = b, true
		case b == ',' && j.last == '}':
			j.last = b
		case b == ']' && j.last != 0:
			j.last = 0
		case b == '{' && j.last != '}':
			if j.last != 0 {
				j.last = '}'
			}
			err := j.readObject()
			return j.object, err
		default:
			rest, _ := j.r.Peek(20) // it is only shown
			rest, _, _ = bytes.Cut(append([]byte{b}, rest...), []byte("\n"))
			return j.object, fmt.Errorf(`unexpected %q: JSON must be an array of objects or one object in each line, as in {"name": "value"}`, rest)
		}
	}
}

// readObject reads an object after its opening brace.
func (j *jsonReader) readObject() error {
	j.text = append(j.text[:0], '{')
	var marks []int // the positions of the colons and commas of the object, and of its end
	for depth, quoted, escaped := 1, false, false; depth > 0; {
		b, err := j.readByte()
		switch {
		case err == io.EOF || quoted && b == '\n':
			depth = 0 // the object is not valid
		case err != nil:
			return err
		case len(j.text) >= maxRecord:
			return fmt.Errorf("the object is longer than %d MiB: look for a missing brace", maxRecord>>20)
		case quoted:
			quoted, escaped = escaped || b != '"', !escaped && b == '\\'
		case b == '"':
			quoted = true
		case b == '{' || b == '[':
			depth++
		case b == '}' || b == ']':
			depth--
		case depth == 1 && (b == ':' || b == ','):
			marks = append(marks, len(j.text))
		}
		if err == nil {
			j.text = append(j.text, b)
		}
	}
	if !json.Valid(j.text) {
		return fmt.Errorf("the object is not valid JSON: %w", json.Unmarshal(j.text, new(json.RawMessage)))
	}
	marks = append(marks, len(j.text)-1)
	for begin := 0; len(marks) > 1; begin, marks = marks[1], marks[2:] {
		name, value := j.text[begin+1:marks[0]], j.text[marks[0]+1:marks[1]]
		j.object.members = append(j.object.members, member{jsonString(bytes.TrimSpace(name)), bytes.TrimSpace(value)})
	}
	return nil
}

// jsonString returns the text of a valid JSON string.
func jsonString(quoted []byte) (text string) {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1 : len(quoted)-1])
	}
	_ = json.Unmarshal(quoted, &text) // cannot fail
	return text
}

// jsonValue converts a valid JSON value. true and false become 1 and 0. Arrays, objects and numbers that do not fit into 64 bits
// become their JSON text.
func jsonValue(raw []byte) any {
	switch raw[0] {
	case 'n':
		return nil
	case 't':
		return int64(1)
	case 'f':
		return int64(0)
	case '"':
		return jsonString(raw)
	case '[', '{':
	default:
		if !bytes.ContainsAny(raw, ".eE") {
			if n, err := strconv.ParseInt(string(raw), 10, 64); err == nil {
				return n
			}
		} else if f, err := strconv.ParseFloat(string(raw), 64); err == nil {
			return f
		}
	}
	return string(raw)
}
