package tabular

import (
	"bufio"
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
)

// maxMembers is the maximum number of members or elements of a record.
const maxMembers = 2 * maxColumns

// jsonInfinity is the number that the shell and SQLite write for infinity.
const jsonInfinity = "9.0e+999"

var errManyMembers = errors.New("the objects have more names than a table can have columns")

// member is a member of an object, or an element of an array. Its value is valid JSON.
type member struct {
	name  string
	value []byte
}

// jsonReader reads the values of a text one by one. It only finds their ends, so that it knows their lines and keeps
// one at a time; encoding/json decides what is valid.
type jsonReader struct {
	r      *bufio.Reader
	line   int   // of the next byte, from 1
	offset int64 // of the next byte
	limit  int   // the maximum size of a value in bytes
	text   []byte
	key    []byte  // the last name as the file has it, until the next one; it gets the checks of a value
	marks  []int   // the positions of the colons and commas of text, outside of its inner values
	nans   finding // NaN, which was read as null
}

func newJSONReader(r io.Reader, limit int) *jsonReader {
	return &jsonReader{r: bufio.NewReaderSize(r, bufferSize), line: 1, limit: limit}
}

func (j *jsonReader) readByte() (byte, error) {
	b, err := j.r.ReadByte()
	if j.offset++; b == '\r' {
		if next, _ := j.r.Peek(1); string(next) != "\n" { // a source repeats its error, so the next read returns it
			j.line++
		}
	} else if b == '\n' {
		j.line++
	}
	return b, err
}

// peek consumes white space and returns the next byte.
func (j *jsonReader) peek() (byte, error) {
	for {
		next, err := j.r.Peek(1)
		if err != nil {
			return 0, err
		}
		if b := next[0]; b != ' ' && b != '\t' && b != '\r' && b != '\n' {
			return b, nil
		}
		_, _ = j.readByte() // it is buffered
	}
}

// take consumes a text if it comes next.
func (j *jsonReader) take(text string) bool {
	if next, _ := j.r.Peek(len(text)); string(next) != text { // a source repeats its error, so the next read returns it
		return false
	}
	_, _ = j.r.Discard(len(text))
	j.offset += int64(len(text))
	return true
}

// unexpected returns the error for the next bytes.
func (j *jsonReader) unexpected() error {
	rest, _ := j.r.Peek(21) // it is only shown
	rest, _, _ = bytes.Cut(rest, []byte("\n"))
	return fmt.Errorf(`unexpected %q: JSON must be an array of objects, an array of plain values, `+
		`or one object in each line, as in {"name": "value"}`, rest)
}

// container is an array or an object that is being read.
type container struct {
	end   byte
	count int64 // of the values that were begun
}

// open consumes the bracket or the brace that peek has returned.
func (j *jsonReader) open() *container {
	if j.take("[") {
		return &container{end: ']'}
	}
	j.take("{")
	return &container{end: '}'}
}

// next moves to the next value of a container, and returns its name or its index, and its first byte. The byte is 0
// after the last value. A comma may follow that.
func (j *jsonReader) next(c *container) (name string, first byte, err error) {
	first, err = j.peek()
	if err == nil && c.count > 0 && first != c.end {
		if !j.take(",") {
			return "", 0, j.unexpected()
		}
		first, err = j.peek()
	}
	if err == nil && first == c.end {
		j.take(string(c.end))
		return "", 0, nil
	}
	if c.count++; err == nil && c.end == '}' {
		if name, err = j.name(first); err == nil {
			first, err = j.peek()
		}
	} else {
		name = strconv.FormatInt(c.count-1, 10)
	}
	switch {
	case err == io.EOF && c.end == ']':
		err = errors.New("the JSON array has no closing bracket: the file is incomplete")
	case err == io.EOF:
		err = errors.New("the JSON object has no closing brace: the file is incomplete")
	case err == nil && !strings.Contains(`{["-0123456789tfnNI`, string(first)):
		err = j.unexpected()
	}
	return name, first, err
}

// name reads the name of a member and its colon.
func (j *jsonReader) name(first byte) (string, error) {
	if first != '"' {
		return "", j.unexpected()
	}
	raw, err := j.value()
	if err != nil {
		return "", err
	}
	j.key = append(j.key[:0], raw...)
	name := jsonString(raw)
	if _, err = j.peek(); err == nil && !j.take(":") {
		err = j.unexpected()
	}
	return name, err
}

// each calls visit for the values of the container that comes next. visit must consume the value.
func (j *jsonReader) each(visit func(name string, first byte) error) error {
	for c := j.open(); ; {
		name, first, err := j.next(c)
		if err != nil || first == 0 {
			return err
		}
		if err := visit(name, first); err != nil {
			return err
		}
	}
}

// value reads the value that comes next. It is valid until the next call. Python's NaN becomes null, and its Infinity a
// number.
func (j *jsonReader) value() ([]byte, error) {
	if err := j.scan(true); err != nil {
		return nil, err
	}
	if !json.Valid(j.text) {
		return nil, fmt.Errorf("the object is not valid JSON: %w", json.Unmarshal(j.text, new(json.RawMessage)))
	}
	return j.text, nil
}

// skip consumes the value that comes next, which may have any size.
func (j *jsonReader) skip() error { return j.scan(false) }

// scan consumes a value. If keep is set, it stores it, and leaves its errors to the caller.
func (j *jsonReader) scan(keep bool) error {
	j.text, j.marks = j.text[:0], j.marks[:0]
	depth, quoted, escaped := 0, false, false
	for begun := false; depth > 0 || quoted || !begun || !j.ends(); begun = true {
		if quoted && !escaped {
			j.takePlain(keep)
		}
		b, err := j.readByte()
		switch {
		case (err == io.EOF || quoted && b == '\n') && !keep:
			return errors.New("a value has no end: the file is incomplete")
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		case quoted && b != '\n':
			quoted, escaped = escaped || b != '"', !escaped && b == '\\'
		case b == '"':
			quoted = true
		case b == '{' || b == '[':
			depth++
		case b == '}' || b == ']':
			depth--
		case !keep:
		case quoted:
			j.text = append(j.text, b)
			return nil
		case b == 'N' && j.take("aN"):
			j.nans.add(j.line, "")
			j.text, b = append(j.text, "nul"...), 'l'
		case b == 'I' && j.take("nfinity"):
			j.text, b = append(j.text, jsonInfinity[:len(jsonInfinity)-1]...), '9'
		case depth == 1 && (b == ':' || b == ','):
			j.marks = append(j.marks, len(j.text))
		}
		if keep {
			if err := j.add(b); err != nil {
				return err
			}
		}
		if depth <= 0 && !quoted && (b == '"' || b == '}' || b == ']') {
			break
		}
	}
	return nil
}

// takePlain consumes the buffered bytes of a string up to the first one with a meaning, which saves a call for each.
func (j *jsonReader) takePlain(keep bool) {
	run, _ := j.r.Peek(j.r.Buffered()) // cannot fail
	if keep {                          // add makes room, and reports the limit
		run = run[:min(len(run), max(0, min(cap(j.text), j.limit)-len(j.text)))]
	}
	for i, b := range run {
		if b == '"' || b == '\\' || b == '\n' || b == '\r' {
			run = run[:i]
			break
		}
	}
	if keep {
		j.text = append(j.text, run...)
	}
	_, _ = j.r.Discard(len(run))
	j.offset += int64(len(run))
}

// ends reports whether a number or a word ends before the next byte.
func (j *jsonReader) ends() bool {
	next, err := j.r.Peek(1)
	return err == io.EOF || err == nil && strings.IndexByte(",:]}[{\" \t\r\n", next[0]) >= 0
}

func (j *jsonReader) add(b byte) error {
	switch {
	case len(j.marks) > 2*maxMembers:
		return errManyMembers
	case len(j.text) >= j.limit:
		return fmt.Errorf("the row is longer than %d MiB, and %w: "+
			"select its rows with --path, or look for a missing brace", j.limit>>20, errTooLong)
	}
	j.text = appendByte(j.text, b)
	return nil
}

// members appends the members or the elements of the last value, which is an object or an array.
func (j *jsonReader) members(to []member) []member {
	if len(bytes.TrimSpace(j.text[1:len(j.text)-1])) == 0 {
		return to
	}
	begin, name := 0, ""
	for _, end := range append(j.marks, len(j.text)-1) {
		part := bytes.TrimSpace(j.text[begin+1 : end])
		if begin = end; j.text[end] == ':' {
			name = jsonString(part)
		} else {
			to = append(to, member{name, part})
		}
	}
	return to
}

// jsonString returns the text of a valid JSON string.
func jsonString(quoted []byte) string {
	text, _ := jsontext.AppendUnquote(make([]byte, 0, 64), quoted) // losesSurrogate reports its only error
	return string(text)
}

// losesSurrogate reports whether a valid JSON string has half of a surrogate pair, for which its text has U+FFFD.
func losesSurrogate(quoted []byte, text string) bool {
	return strings.Contains(text, "\ufffd") && !jsontext.Value(quoted).IsValid()
}

func isJSONNumber(raw []byte) bool { return raw[0] == '-' || '0' <= raw[0] && raw[0] <= '9' }

// jsonValue converts a valid JSON value. true and false become 1 and 0. Arrays, objects and numbers that would lose
// digits become their JSON text.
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
		return string(raw)
	}
	if !bytes.ContainsAny(raw, ".eE") {
		if n, err := strconv.ParseInt(string(raw), 10, 64); err == nil {
			return n
		}
		return string(raw)
	}
	f, err := strconv.ParseFloat(string(raw), 64)
	short := len(raw) <= exactDigits && math.Abs(f) > 1e-300
	if err == nil && (short || !parseNumber(string(raw), '.').long) ||
		string(bytes.TrimPrefix(raw, []byte("-"))) == jsonInfinity {
		return f
	}
	return string(raw)
}
