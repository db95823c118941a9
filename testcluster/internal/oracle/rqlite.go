package oracle

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// rqliteDoor is a client of a route of rqlite. It has no session.
type rqliteDoor struct {
	post poster
	path string
}

type rqliteResult struct {
	Values       [][]any
	RowsAffected int64 `json:"rows_affected"`
	Error        string
}

// refusalStatuses are those of a request that is refused as a whole, see docs/rqlite.md.
var refusalStatuses = []int{http.StatusBadRequest, http.StatusForbidden, http.StatusRequestEntityTooLarge}

func (d rqliteDoor) send(ctx context.Context, r request) (a answer, err error) {
	var body [][]any
	for _, s := range r.statements {
		body = append(body, rqliteStatement(s))
	}
	var response struct {
		Results []rqliteResult
		Error   string
	}
	err = d.post(ctx, d.target(r), body, &response)
	if refused, is := errors.AsType[*statusError](err); is && slices.Contains(refusalStatuses, refused.status) {
		response.Error, err = strings.TrimSpace(refused.body), nil // the model must fail alike
	}
	if err != nil {
		return nil, err
	}
	for _, received := range response.Results {
		decoded, err := received.decode()
		if err != nil {
			return nil, err
		}
		if decoded.failure != nil && r.isAtomic() {
			return answer{decoded}, nil
		}
		a = append(a, decoded)
	}
	if response.Error != "" && a.failure() == nil {
		return a.ending(r, failureOfText(response.Error)), nil
	}
	return a, nil
}

// target returns the path and the parameters for a request. Like the clients of rqlite, it sends no query to /db/execute.
func (d rqliteDoor) target(r request) string {
	path := d.path
	if d.path == string(viaExecute) && r.has("select") {
		path = string(viaRequest)
	}
	if r.isAtomic() {
		return path + "?blob_array&transaction"
	}
	return path + "?blob_array"
}

func (rqliteDoor) inTransaction() bool { return false }

func (rqliteDoor) close(context.Context) error { return nil }

func rqliteStatement(s statement) []any {
	list, named := []any{s.sql}, object{}
	for _, arg := range s.args {
		if n, is := arg.(sql.NamedArg); is {
			named[n.Name] = encodeRqlite(n.Value)
		} else {
			list = append(list, encodeRqlite(arg))
		}
	}
	if len(named) > 0 {
		return append(list, named)
	}
	return list
}

func encodeRqlite(value any) any {
	switch v := value.(type) {
	case float64:
		return json.Number(formatValue(v)) // the exponent distinguishes it from an integer
	case []byte:
		numbers := make([]int, len(v))
		for i, b := range v {
			numbers[i] = int(b)
		}
		return numbers
	}
	return value
}

func (r rqliteResult) decode() (_ result, err error) {
	if r.Error != "" {
		return result{failure: failureOfText(r.Error)}, nil
	}
	for _, row := range r.Values {
		for i, v := range row {
			if row[i], err = decodeRqlite(v); err != nil {
				return result{}, err
			}
		}
	}
	return result{rows: r.Values, changed: r.RowsAffected}, nil
}

func decodeRqlite(value any) (any, error) {
	switch v := value.(type) {
	case json.Number:
		if integer, err := v.Int64(); err == nil {
			return integer, nil
		}
		return v.Float64()
	case []any:
		blob := make([]byte, len(v))
		for i, element := range v {
			b, err := strconv.ParseUint(fmt.Sprint(element), 10, 8)
			if err != nil {
				return nil, fmt.Errorf("decoding a blob: %w", err)
			}
			blob[i] = byte(b)
		}
		return blob, nil
	}
	return value, nil
}

// asRqlite removes from an answer of the model what the format of rqlite cannot express, see rqliteFormat.
func asRqlite(r request, a answer) (_ answer, err error) {
	for i := range a {
		if a[i].failure != nil {
			a[i].failure.code = ""
			continue
		}
		if r.statements[i].returns() {
			a[i].changed = 0
		}
		for _, row := range a[i].rows {
			for j, v := range row {
				if float, is := v.(float64); is {
					if row[j], err = decodeRqlite(json.Number(strconv.FormatFloat(float, 'f', -1, 64))); err != nil {
						return nil, err
					}
				}
			}
		}
	}
	return a, nil
}
