package session

import (
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Table is the result of a control verb.
type Table = rows.Table

// Answer returns a function that sends a table and returns the last frame: Done or the error.
func (s *Session) Answer(id uint64) func(*Table, *fault.Error) *sqlpb.ServerFrame {
	return func(t *Table, failed *fault.Error) *sqlpb.ServerFrame {
		if failed != nil {
			return fault.Frame(id, failed)
		}
		out := &Output{session: s, request: id}
		var err error
		if len(t.Columns) > 0 {
			err = out.SendColumns(t.Columns...)
		}
		for _, row := range t.Rows {
			if err == nil {
				err = out.Row(wire.AppendRow(nil, row))
			}
		}
		if err == nil {
			err = out.Flush(false)
		}
		if err != nil {
			return fault.Frame(id, out.Err)
		}
		return &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Done{Done: &sqlpb.Done{Id: id, Index: uint64(s.server.replica.Applied())}}}
	}
}
