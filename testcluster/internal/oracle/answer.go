package oracle

import (
	"database/sql"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
)

// answer contains a result for each statement that was executed. That of a failed atomic request contains only the failure.
type answer []result

// result is what a client learns about one statement.
type result struct {
	rows    [][]any
	changed int64    // rows that an INSERT, UPDATE or DELETE has changed
	failure *failure // if it is set, the other fields are empty
}

// failure is the error of a statement.
type failure struct {
	code    string // the name of SQLite's extended result code, or empty if the door does not tell it
	message string // for people; it is not compared
	effect  effect
	// transient reports that other clients or a change of the leader have caused it. Only the driver tells that.
	transient bool
}

// effect is what an error says about the changes of its request.
type effect int

const (
	unchanged effect = iota
	unknown
	executed
)

// failureOfText returns the failure for an error of a door that has only a text for people.
func failureOfText(text string) *failure {
	f := &failure{message: text}
	switch {
	case strings.Contains(text, "outcome unknown"), strings.Contains(text, "outcome of the write is unknown"):
		f.effect = unknown
	case strings.Contains(text, "was executed") && !strings.Contains(text, "nothing was executed"):
		f.effect = executed
	}
	return f
}

// failure returns the first failure of the answer, or nil.
func (a answer) failure() *failure {
	for _, r := range a {
		if r.failure != nil {
			return r.failure
		}
	}
	return nil
}

// ending returns the answer to a request that ends with a failure.
func (a answer) ending(r request, f *failure) answer {
	if r.isAtomic() {
		a = nil
	}
	return append(a, result{failure: f})
}

// mismatch returns the position of the first result that differs between two answers, or -1.
func mismatch(a, b answer) int {
	for i := range max(len(a), len(b)) {
		if i >= len(a) || i >= len(b) || a[i].essence() != b[i].essence() {
			return i
		}
	}
	return -1
}

// essence returns the parts of a result that are compared. The order of rows is not among them, because SQL leaves it open.
func (r result) essence() string {
	if r.failure != nil {
		return "error " + r.failure.code
	}
	rows := make([]string, len(r.rows))
	for i, row := range r.rows {
		rows[i] = formatRow(row)
	}
	slices.Sort(rows)
	return fmt.Sprintf("%d changed %s", r.changed, rows)
}

func (r result) String() string {
	if r.failure != nil {
		return fmt.Sprintf("%s %q", r.essence(), r.failure.message)
	}
	return r.essence()
}

func formatRow(row []any) string {
	values := make([]string, len(row))
	for i, v := range row {
		values[i] = formatValue(v)
	}
	return "(" + strings.Join(values, ",") + ")"
}

// formatValue returns a text that shows the type of a value. Of a long text it shows the length and a checksum.
func formatValue(value any) string {
	switch v := value.(type) {
	case nil:
		return "null"
	case int64:
		return strconv.FormatInt(v, 10)
	case float64:
		return strconv.FormatFloat(v, 'e', -1, 64)
	case string:
		if len(v) > 300 {
			return fmt.Sprintf("text(%d bytes, crc %08x)", len(v), crc32.ChecksumIEEE([]byte(v)))
		}
		return "'" + strings.ReplaceAll(v, "'", "''") + "'"
	case []byte:
		return fmt.Sprintf("x'%x'", v)
	case sql.NamedArg:
		return v.Name + "=" + formatValue(v.Value)
	}
	return fmt.Sprintf("%T(%[1]v)", value)
}

// codeNames contains the result codes that scripts cause, see https://www.sqlite.org/rescode.html.
var codeNames = map[int]string{
	1: "ERROR", 6: "LOCKED", 9: "INTERRUPT", 18: "TOOBIG", 19: "CONSTRAINT", 20: "MISMATCH", 23: "AUTH",
	275: "CONSTRAINT_CHECK", 787: "CONSTRAINT_FOREIGNKEY", 1299: "CONSTRAINT_NOTNULL", 1555: "CONSTRAINT_PRIMARYKEY",
	1811: "CONSTRAINT_TRIGGER", 2067: "CONSTRAINT_UNIQUE", 2579: "CONSTRAINT_ROWID", 3091: "CONSTRAINT_DATATYPE",
}

// codeName returns the name of an extended result code.
func codeName(code int) string {
	if name, known := codeNames[code]; known {
		return "SQLITE_" + name
	}
	return strconv.Itoa(code)
}
