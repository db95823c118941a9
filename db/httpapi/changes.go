package httpapi

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/driver"
)

// changes sends the changes from a log index on as Server-Sent Events until the client disconnects. The id of an event is the
// index of its write, which all changes of the write have when the client has received the id.
func (a *API) changes(w http.ResponseWriter, r *http.Request) {
	from, tables, err := selectedChanges(r)
	if err != nil {
		writeError(w, err)
		return
	}
	conn, release, err := a.session(r) // the node ends it if the user loses a right
	if err != nil {
		writeError(w, err)
		return
	}
	defer release(true)
	ctx, end := untilClosing(r)
	defer end()
	out, begun := http.NewResponseController(w), false
	var event []byte
	for change, err := range conn.Changes(ctx, from, tables...) {
		if err != nil && !begun {
			writeError(w, changesError(err))
		}
		if err != nil {
			return // the client connects again
		}
		if !begun {
			w.Header().Set("Content-Type", "text/event-stream")
			begun = true
		}
		event = appendChange(event[:0], change)
		_, err := w.Write(event)
		if err == nil && change.Last {
			err = out.Flush()
		}
		if err != nil {
			return // the client has disconnected
		}
	}
}

// selectedChanges returns the first index and the tables that a client wants.
func selectedChanges(r *http.Request) (from uint64, tables []string, err error) {
	for name := range r.URL.Query() {
		if name != "from" && name != "tables" {
			return 0, nil, refuse(http.StatusBadRequest, "BAD_REQUEST", "there is no parameter %.64q: use from=INDEX and tables=a,b", name)
		}
	}
	if list := r.FormValue("tables"); list != "" {
		tables = strings.Split(list, ",")
	}
	if slices.Contains(tables, "") {
		return 0, nil, refuse(http.StatusBadRequest, "BAD_REQUEST", "tables is %.64q and contains an empty name", r.FormValue("tables"))
	}
	from, err = firstChange(r)
	return from, tables, err
}

// firstChange returns the first index that a client wants. A client that connects again sends the last id.
func firstChange(r *http.Request) (uint64, error) {
	name, text := "from", r.FormValue("from")
	last := r.Header.Get("Last-Event-ID")
	if last != "" {
		name, text = "Last-Event-ID", last
	}
	if text == "" {
		return 0, nil
	}
	index, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return 0, refuse(http.StatusBadRequest, "BAD_REQUEST", "%s is %.64q and not a log index", name, text)
	}
	if last != "" {
		index++
	}
	return index, nil
}

// changesError returns the response for an error before the first event.
func changesError(err error) error {
	if failed, is := errors.AsType[*driver.Error](err); is && errors.Is(err, driver.ErrGone) {
		return &statusError{http.StatusGone, "GONE", failed.Message, failed.Index()}
	}
	return loginError(err)
}

// appendChange appends an event. A position is an event without data, from which browsers take only the id.
func appendChange(b []byte, c driver.Change) []byte {
	if c.Last {
		b = append(strconv.AppendUint(append(b, "id: "...), c.Index, 10), '\n')
	}
	if c.Operation == driver.OperationPosition {
		return append(b, '\n')
	}
	b = strconv.AppendUint(append(b, `data: {"index":`...), c.Index, 10)
	b = append(append(append(b, `,"operation":"`...), c.Operation...), '"')
	if c.SQL != "" {
		b = appendText(append(b, `,"sql":`...), c.SQL)
	}
	if c.Table != "" {
		b = appendText(append(b, `,"table":`...), c.Table)
	}
	if c.Columns != nil {
		row := c.Before
		if row == nil {
			row = c.After
		}
		b = appendObject(append(b, `,"key":`...), c.Columns, row, c.Key)
		b = appendObject(append(b, `,"before":`...), c.Columns, c.Before, nil)
		b = appendObject(append(b, `,"after":`...), c.Columns, c.After, nil)
	}
	b = strconv.AppendBool(append(b, `,"last":`...), c.Last)
	return append(b, "}\n\n"...)
}

// appendObject appends a row as an object, or null if it is missing. Unless only is nil, the object has only these columns.
func appendObject(b []byte, columns []string, row []any, only []string) []byte {
	if row == nil {
		return append(b, "null"...)
	}
	separator := byte('{')
	for i, column := range columns {
		if only == nil || slices.Contains(only, column) {
			b = appendName(append(b, separator), column)
			b = appendValue(append(b, ':'), row[i])
			separator = ','
		}
	}
	return append(b, '}')
}

// maxExactInteger is the largest integer that programs can read from JSON as a floating-point number without a loss.
const maxExactInteger = 1<<53 - 1

// appendValue appends a value. JSON has no blobs, and many programs cannot read its large integers: they are objects.
func appendValue(b []byte, value any) []byte {
	switch v := value.(type) {
	case int64:
		if v > maxExactInteger || v < -maxExactInteger {
			return append(strconv.AppendInt(append(b, `{"integer":"`...), v, 10), `"}`...)
		}
		return strconv.AppendInt(b, v, 10)
	case float64:
		if math.IsInf(v, 0) {
			return append(strconv.AppendFloat(append(b, `{"real":"`...), v, 'g', -1, 64), `"}`...)
		}
		start := len(b)
		if b = strconv.AppendFloat(b, v, 'g', -1, 64); !strings.ContainsAny(string(b[start:]), ".e") {
			b = append(b, ".0"...) // a real number remains one
		}
		return b
	case string:
		return appendText(b, v)
	case []byte:
		text, _ := json.Marshal(v) // cannot fail
		return append(append(append(b, `{"base64":`...), text...), '}')
	}
	return append(b, "null"...)
}

// taggedText is the beginning of the object for a text that is not UTF-8.
const taggedText = `{"text_base64":`

// appendText appends a string, or an object if the text is not UTF-8, which JSON requires.
func appendText(b []byte, text string) []byte {
	if !utf8.ValidString(text) {
		return appendTaggedText(b, text)
	}
	encoded, _ := json.Marshal(text) // cannot fail
	return append(b, encoded...)
}

func appendTaggedText(b []byte, text string) []byte {
	return append(base64.StdEncoding.AppendEncode(append(b, taggedText+`"`...), []byte(text)), `"}`...)
}

// appendName appends the name of a column as that of a member, which must be a string. For a name that is not UTF-8, the
// string contains the JSON of its object. So does that of a name that looks like such an object, so that all names differ.
func appendName(b []byte, name string) []byte {
	if !utf8.ValidString(name) || strings.HasPrefix(name, taggedText) {
		name = string(appendTaggedText(nil, name))
	}
	return appendText(b, name)
}
