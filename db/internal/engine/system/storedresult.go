package system

import (
	"errors"
	"slices"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/ucd"
	"github.com/rsqld/rsqld/db/sqlite"
)

// appendResult appends the encoding of a StoredResult, which is the same on all nodes. One of more than largest bytes
// is shortened.
func appendResult(dst []byte, r *model.Result, largest int64) ([]byte, error) {
	stored := encodeResult(r)
	size := stored.SizeVT()
	if int64(size) > largest {
		shorten(stored)
		size = stored.SizeVT()
	}
	dst = slices.Grow(dst, size)[:len(dst)+size]
	_, err := stored.MarshalToSizedBufferVT(dst[len(dst)-size:])
	return dst, err
}

func encodeResult(r *model.Result) *commandpb.StoredResult {
	stored := new(commandpb.StoredResult)
	if r.Session != nil {
		stored.SessionValues = r.Session.Message()
	}
	if r.Err != nil {
		stored.Error = encodeError(r)
		return stored
	}
	room := model.MaxResultBytes
	lists := make(map[*model.Column][]*commandpb.StoredColumn) // thousands of statements can share one list
	for _, s := range r.Statements {
		if len(s.Rows) > room {
			model.DropRows(&s)
		}
		room -= len(s.Rows)
		one := &commandpb.StoredStatement{
			RowsAffected: s.RowsAffected, LastInsertId: s.LastInsertID, Rows: s.Rows, RowCount: uint32(s.RowCount),
			RowsDropped: s.RowsDropped,
		}
		if len(s.Columns) > 0 {
			first := &s.Columns[0]
			if len(lists[first]) != len(s.Columns) {
				lists[first] = encodeColumns(s.Columns)
			}
			one.Columns = lists[first]
		}
		stored.Statements = append(stored.Statements, one)
	}
	return stored
}

func encodeColumns(list []model.Column) []*commandpb.StoredColumn {
	stored := make([]*commandpb.StoredColumn, len(list))
	for i, c := range list {
		stored[i] = &commandpb.StoredColumn{Name: c.Name, DeclaredType: c.DeclaredType}
	}
	return stored
}

// A portableError has the same text with every Go, even if it quotes a name with recent Unicode characters.
type portableError struct{ err error }

func (e portableError) Error() string { return ucd.EscapeUnassigned(e.err.Error()) }
func (e portableError) Unwrap() error { return e.err }

func encodeError(r *model.Result) *commandpb.StoredError {
	stored := &commandpb.StoredError{
		Code: int32(r.Code), Extended: int32(r.Extended), Message: []byte(r.Err.Error()), Offset: -1,
		Statement: uint32(r.Statement), Sql: []byte(r.SQL),
	}
	var (
		fromSQLite *sqlite.Error
		policy     *model.PolicyError
		limit      *model.LimitError
		argument   *model.ArgumentError
	)
	switch {
	case errors.As(r.Err, &fromSQLite):
		stored.Kind, stored.Message, stored.Offset = commandpb.StoredError_KIND_SQL, []byte(fromSQLite.Message),
			int32(fromSQLite.Offset)
	case errors.As(r.Err, &policy):
		stored.Kind = commandpb.StoredError_KIND_POLICY
	case errors.As(r.Err, &limit):
		stored.Kind = commandpb.StoredError_KIND_LIMIT
	case errors.As(r.Err, &argument):
		stored.Kind = commandpb.StoredError_KIND_ARGUMENT
	}
	return stored
}

func decodeResult(b []byte) (*model.Result, error) {
	stored := new(commandpb.StoredResult)
	if err := stored.UnmarshalVT(b); err != nil {
		return nil, err
	}
	r := new(model.Result)
	if stored.SessionValues != nil {
		session := model.DecodeSessionValues(stored.SessionValues, model.SessionValues{})
		r.Session = &session
	}
	if e := stored.Error; e != nil {
		r.Code, r.Extended, r.Statement, r.SQL = int(e.Code), int(e.Extended), int(e.Statement), string(e.Sql)
		r.Err = error(&model.RecalledError{Kind: e.Kind, Message: string(e.Message)})
		if e.Kind == commandpb.StoredError_KIND_SQL {
			r.Err = &sqlite.Error{Code: r.Code, Extended: r.Extended, Message: string(e.Message), Offset: int(e.Offset)}
		}
		return r, nil
	}
	for _, s := range stored.Statements {
		one := model.StatementResult{
			RowsAffected: s.RowsAffected, LastInsertID: s.LastInsertId, Rows: s.Rows, RowCount: int(s.RowCount),
			RowsDropped: s.RowsDropped,
		}
		for _, c := range s.Columns {
			one.Columns = append(one.Columns, model.Column{Name: c.Name, DeclaredType: c.DeclaredType})
		}
		model.AddStatement(r, one)
	}
	return r, nil
}
