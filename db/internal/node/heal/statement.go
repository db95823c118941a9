package heal

import (
	"fmt"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/rows"
)

// Statement is the answer to the verb doubt. It has the result of engine.Set.DoubtAt. Otherwise the node has not tried
// the entry, and there is a row for each database in which it never will.
type Statement struct {
	result *resultRow
	missed []missedRow
}

type resultRow struct {
	Code int `column:"code"`
}

// missedRow has text, which earlier releases take for no answer.
type missedRow struct {
	Text string `column:"code"`
}

func missedIn(id model.DatabaseID) missedRow { return missedRow{fmt.Sprint("missed in ", uint64(id))} }

// Table returns the rows of the statement.
func (s Statement) Table() *rows.Table {
	if s.result == nil {
		return rows.Encode(s.missed...)
	}
	return rows.Encode(*s.result)
}

// add reads a row of Table.
func (s *Statement) add(columns []string, row []any) error {
	if result, err := rows.Decode[resultRow](columns, row); err == nil {
		s.result = &result
		return nil
	}
	missed, err := rows.Decode[missedRow](columns, row)
	s.missed = append(s.missed, missed)
	return err
}
