package dump

import (
	"context"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/sqlite"
)

// Copy copies a database to an empty one, which may have another text encoding. It copies the shadow tables of virtual tables as
// they are, so the target must permit a writable schema. It must not enforce foreign keys.
func Copy(ctx context.Context, from, to *sqlite.Conn) error {
	s, err := Read(from)
	if err != nil {
		return err
	}
	if err := to.Exec("PRAGMA ignore_check_constraints=ON; PRAGMA writable_schema=ON; BEGIN"); err != nil {
		return err
	}
	for i := range s.Tables {
		if err := s.Tables[i].copy(ctx, from, to); err != nil {
			return fmt.Errorf("copying table %s: %w", s.Tables[i].Name, err)
		}
	}
	rest := []string{"PRAGMA writable_schema=RESET"}
	err = Sequences(from, s.Tables, func(table string, value sqlite.Value) error {
		rest = append(rest, SetSequence(table, value)...)
		return nil
	})
	for _, o := range slices.Concat(s.Indexes, s.Views, s.Triggers) {
		rest = append(rest, o.SQL)
	}
	rest = slices.Concat(rest, s.header(), []string{"COMMIT; PRAGMA ignore_check_constraints=OFF"})
	for i := 0; i < len(rest) && err == nil; i++ {
		err = to.Exec(rest[i])
	}
	return err
}

func (t *Table) copy(ctx context.Context, from, to *sqlite.Conn) error {
	if t.Kind != Ordinary {
		for i := range t.shadows {
			if err := t.shadows[i].copy(ctx, from, to); err != nil {
				return err
			}
		}
		return to.Exec(t.schemaRow())
	}
	if err := to.Exec(t.SQL); err != nil {
		return err
	}
	insert, err := to.Internal(t.Insert(1))
	if err != nil {
		return err
	}
	defer insert.Release()
	return t.Rows(ctx, from, func(row *sqlite.Stmt) error {
		for i := range t.Columns {
			if err := insert.Bind(i+1, row.Column(i)); err != nil {
				return err
			}
		}
		return execute(insert)
	})
}
