package hrana

import (
	"database/sql"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/sqltext"
)

const (
	// maxConditionDepth is the maximum depth of nested conditions.
	maxConditionDepth = 32
	// maxCommas is the maximum number of commas outside of the texts in a body. The decoder needs up to 100 bytes for the value
	// after each of them, even if it is invalid.
	maxCommas = 2 << 20
)

// pipelineBody is the body of a request to /v2/pipeline or /v3/pipeline.
type pipelineBody struct {
	Baton    string    `json:"baton"`
	Requests []request `json:"requests"`
}

// cursorBody is the body of a request to /v3/cursor.
type cursorBody struct {
	Baton string `json:"baton"`
	Batch *batch `json:"batch"`
}

// request is one request of a pipeline. Its type determines which fields it needs.
type request struct {
	Type  string     `json:"type"`
	Stmt  *statement `json:"stmt"`
	Batch *batch     `json:"batch"`
	text
}

// text is SQL, or the number under which store_sql has stored it.
type text struct {
	SQL   *string `json:"sql"`
	SQLID *int32  `json:"sql_id"`
}

type statement struct {
	text
	Args      []value    `json:"args"`
	NamedArgs []namedArg `json:"named_args"`
	WantRows  *bool      `json:"want_rows"`
}

type namedArg struct {
	Name  string `json:"name"`
	Value value  `json:"value"`
}

type batch struct {
	Steps []step `json:"steps"`
}

type step struct {
	Condition *condition `json:"condition"`
	Stmt      statement  `json:"stmt"`
}

// decode decodes and checks the body of a request.
func decode(body []byte, into content) error {
	if !utf8.Valid(body) { // the decoder would replace the invalid bytes
		return errors.New("the body is not valid UTF-8")
	}
	if len(body) > maxCommas && countCommas(body) > maxCommas {
		return errors.New("the body has too many values: send several requests")
	}
	err := json.Unmarshal(body, into)
	var syntax *json.SyntaxError
	var mismatch *json.UnmarshalTypeError
	switch {
	case errors.As(err, &syntax):
		return fmt.Errorf("the body is not valid JSON at byte %d of %d: %w", syntax.Offset, len(body), err)
	case errors.As(err, &mismatch):
		field := mismatch.Field[strings.LastIndexByte(mismatch.Field, '.')+1:]
		return fmt.Errorf("the field %s cannot be a JSON %s (byte %d of the body)", field, mismatch.Value, mismatch.Offset)
	case err != nil:
		return err
	}
	return into.check()
}

// countCommas returns the number of commas outside of texts.
func countCommas(body []byte) (count int) {
	quoted := false
	for i := 0; i < len(body); i++ {
		switch c := body[i]; {
		case c == '\\': // only in a text
			i++
		case c == '"':
			quoted = !quoted
		case c == ',' && !quoted:
			count++
		}
	}
	return count
}

func (b *pipelineBody) check() error {
	for i, r := range b.Requests {
		if err := r.check(); err != nil {
			return fmt.Errorf("request %d: %w", i, err)
		}
		if r.Type == "close" && i != len(b.Requests)-1 {
			return fmt.Errorf("request %d closes the stream, but is not the last one", i)
		}
	}
	return nil
}

// onlyCommits implements content.
func (b *pipelineBody) onlyCommits() bool {
	for i, r := range b.Requests {
		switch {
		case i == 0:
			if r.Type != "execute" || r.Stmt.SQL == nil || sqltext.ParseControl(*r.Stmt.SQL) != sqltext.Commit {
				return false
			}
		case r.Type != "close" && r.Type != "get_autocommit":
			return false
		}
	}
	return len(b.Requests) > 0
}

// onlyCommits implements content.
func (b *cursorBody) onlyCommits() bool { return false }

func (b *cursorBody) check() error { return b.Batch.check() }

func (r *request) check() error {
	switch r.Type {
	case "execute":
		if r.Stmt == nil {
			return errors.New("the field stmt is missing")
		}
		return r.Stmt.check()
	case "batch":
		return r.Batch.check()
	case "sequence", "describe":
		return r.text.check()
	case "store_sql":
		if r.SQL == nil || r.SQLID == nil {
			return errors.New("store_sql needs the fields sql and sql_id")
		}
	case "close_sql":
		if r.SQLID == nil {
			return errors.New("the field sql_id is missing")
		}
	case "get_autocommit", "close":
	default:
		return fmt.Errorf("unknown type %.64q", r.Type)
	}
	return nil
}

func (t *text) check() error {
	if (t.SQL == nil) == (t.SQLID == nil) {
		return errors.New("exactly one of the fields sql and sql_id is needed")
	}
	return nil
}

func (s *statement) check() error {
	if len(s.Args) > 0 && len(s.NamedArgs) > 0 {
		return errors.New("a statement cannot have both args and named_args")
	}
	return s.text.check()
}

func (b *batch) check() error {
	if b == nil {
		return errors.New("the field batch is missing")
	}
	for i := range b.Steps {
		s := &b.Steps[i]
		err := s.Stmt.check()
		if err == nil && s.Condition != nil {
			err = s.Condition.check(i, maxConditionDepth)
		}
		if err != nil {
			return fmt.Errorf("step %d: %w", i, err)
		}
	}
	return nil
}

// wantsRows reports whether the client needs the rows of the statement.
func (s *statement) wantsRows() bool { return s.WantRows == nil || *s.WantRows }

// arguments returns the arguments for the driver.
func (s *statement) arguments() []any {
	args := make([]any, 0, len(s.Args)+len(s.NamedArgs))
	for _, arg := range s.Args {
		args = append(args, arg.any)
	}
	for _, arg := range s.NamedArgs {
		args = append(args, sql.Named(arg.Name, arg.Value.any))
	}
	return args
}

// value is an SQL value: nil, int64, float64, string or []byte.
type value struct{ any }

// UnmarshalJSON implements [json.Unmarshaler].
func (v *value) UnmarshalJSON(encoded []byte) error {
	var tagged struct {
		Type   string          `json:"type"`
		Value  json.RawMessage `json:"value"`
		Base64 *string         `json:"base64"`
	}
	if err := json.Unmarshal(encoded, &tagged); err != nil {
		return fmt.Errorf("a value is an object with a type: %w", err)
	}
	var err error
	switch tagged.Type {
	case "null":
		v.any = nil
	case "integer":
		var digits string
		if err = json.Unmarshal(tagged.Value, &digits); err == nil {
			if v.any, err = strconv.ParseInt(digits, 10, 64); err != nil {
				err = fmt.Errorf("%.64q is not a 64-bit integer", digits)
			}
		}
	case "float":
		var number *float64 // null is NaN, which SQLite stores as NULL
		if err = json.Unmarshal(tagged.Value, &number); err == nil && number != nil {
			v.any = *number
		}
	case "text":
		var text *string
		if err = json.Unmarshal(tagged.Value, &text); err == nil && text == nil {
			err = errors.New("it is null")
		} else if err == nil {
			v.any = *text
		}
	case "blob":
		if tagged.Base64 == nil {
			return errors.New("a value of type blob needs the field base64")
		}
		v.any, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(*tagged.Base64, "="))
	default:
		return fmt.Errorf("unknown type %.64q of a value: use null, integer, float, text or blob", tagged.Type)
	}
	if err != nil {
		return fmt.Errorf("a value of type %s: %w", tagged.Type, err)
	}
	return nil
}
