package oracle

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// libsqlDoor is a stream of Hrana 3, the protocol of libSQL. It sends a request as one batch.
type libsqlDoor struct {
	post  poster
	baton *string
	open  bool // a transaction is open
}

// hranaResponse is the response to one request of a pipeline.
type hranaResponse struct {
	Error    *hranaError
	Response struct {
		IsAutocommit bool `json:"is_autocommit"`
		Result       struct {
			StepResults []*hranaResult `json:"step_results"`
			StepErrors  []*hranaError  `json:"step_errors"`
		}
	}
}

type hranaResult struct {
	Rows             [][]hranaValue
	AffectedRowCount int64 `json:"affected_row_count"`
}

type hranaError struct {
	Message, Code string
	ExtendedCode  string `json:"extended_code"`
}

type hranaValue struct {
	Type   string  `json:"type"`
	Value  any     `json:"value,omitempty"`
	Base64 *string `json:"base64,omitempty"`
}

func (d *libsqlDoor) send(ctx context.Context, r request) (a answer, err error) {
	steps, first, end := d.steps(r)
	responses, err := d.pipeline(ctx, object{"type": "batch", "batch": object{"steps": steps}}, object{"type": "get_autocommit"})
	if err != nil {
		return nil, err
	}
	d.open = !responses[1].Response.IsAutocommit
	if failed := responses[0].Error; failed != nil {
		return a.ending(r, failed.failure()), nil
	}
	batch := responses[0].Response.Result
	for i := range end {
		switch failed := batch.StepErrors[i]; {
		case failed != nil && r.grouping != separate:
			return a.ending(r, failed.failure()), nil
		case failed != nil:
			a = append(a, result{failure: failed.failure()})
		case i >= first && len(a) < len(r.statements):
			decoded, err := batch.StepResults[i].decode()
			if err != nil {
				return nil, fmt.Errorf("step %d: %w", i, err)
			}
			a = append(a, decoded)
		}
	}
	return a, nil
}

// steps returns the batch for a request, and the position of the request's first statement in it. The steps from end on clean
// up after an error.
func (d *libsqlDoor) steps(r request) (steps []object, first, end int) {
	add := func(s statement, condition object) {
		steps = append(steps, object{"stmt": hranaStatement(s), "condition": condition})
	}
	ok := func(step int) object { return object{"type": "ok", "step": step} }
	not := func(condition object) object { return object{"type": "not", "cond": condition} }
	statements := r.statements
	if r.isAtomic() {
		begin, commit := "begin immediate", "commit" // as the function batch() of the clients
		if d.open {
			begin, commit = "savepoint request", "release request"
		}
		statements, first = slices.Concat([]statement{{sql: begin}}, statements, []statement{{sql: commit}}), 1
	}
	for i, s := range statements {
		if i == 0 || r.grouping == separate {
			add(s, nil)
		} else {
			add(s, ok(i-1))
		}
	}
	end = len(steps)
	failed := not(ok(end - 1))
	switch {
	case r.isAtomic() && d.open:
		add(statement{sql: "rollback to request"}, failed)
		add(statement{sql: "release request"}, ok(end))
		add(statement{sql: "rollback"}, object{"type": "and", "conds": []object{failed, not(ok(end))}})
	case r.isAtomic():
		add(statement{sql: "rollback"}, failed)
	}
	return steps, first, end
}

func (d *libsqlDoor) pipeline(ctx context.Context, requests ...object) ([]hranaResponse, error) {
	var response struct {
		Baton   *string
		Results []hranaResponse
	}
	if err := d.post(ctx, string(viaLibSQL), object{"baton": d.baton, "requests": requests}, &response); err != nil {
		return nil, err
	}
	if d.baton = response.Baton; len(response.Results) != len(requests) {
		return nil, fmt.Errorf("a pipeline of %d requests has %d results", len(requests), len(response.Results))
	}
	return response.Results, nil
}

func (d *libsqlDoor) inTransaction() bool { return d.open }

func (d *libsqlDoor) close(ctx context.Context) error {
	_, err := d.pipeline(ctx, object{"type": "close"})
	return err
}

func hranaStatement(s statement) object {
	args, named := []hranaValue{}, []object{}
	for _, arg := range s.args {
		if n, is := arg.(sql.NamedArg); is {
			named = append(named, object{"name": n.Name, "value": encodeHrana(n.Value)})
		} else {
			args = append(args, encodeHrana(arg))
		}
	}
	return object{"sql": s.sql, "args": args, "named_args": named, "want_rows": true}
}

func encodeHrana(value any) hranaValue {
	switch v := value.(type) {
	case int64:
		return hranaValue{Type: "integer", Value: strconv.FormatInt(v, 10)}
	case float64:
		return hranaValue{Type: "float", Value: v}
	case string:
		return hranaValue{Type: "text", Value: v}
	case []byte:
		return hranaValue{Type: "blob", Base64: new(base64.StdEncoding.EncodeToString(v))}
	}
	return hranaValue{Type: "null"}
}

func (v hranaValue) decode() (any, error) {
	switch text := fmt.Sprint(v.Value); {
	case v.Type == "null":
		return nil, nil
	case v.Type == "integer":
		return strconv.ParseInt(text, 10, 64)
	case v.Type == "float":
		return strconv.ParseFloat(text, 64)
	case v.Type == "text":
		return v.Value, nil
	case v.Type == "blob" && v.Base64 != nil:
		return base64.RawStdEncoding.DecodeString(strings.TrimRight(*v.Base64, "="))
	}
	return nil, fmt.Errorf("invalid value %+v", v)
}

func (h *hranaResult) decode() (r result, err error) {
	if h == nil {
		return r, errors.New("it has neither a result nor an error")
	}
	r.changed = h.AffectedRowCount
	for _, values := range h.Rows {
		row := make([]any, len(values))
		for i, v := range values {
			if row[i], err = v.decode(); err != nil {
				return r, err
			}
		}
		r.rows = append(r.rows, row)
	}
	return r, nil
}

func (e *hranaError) failure() *failure {
	effects := map[string]effect{"OUTCOME_UNKNOWN": unknown, "RESPONSE_TOO_LARGE": executed}
	return &failure{code: cmp.Or(e.ExtendedCode, e.Code), message: e.Message, effect: effects[e.Code]}
}
