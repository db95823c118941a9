package repl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/shell/internal/tabular"
)

// position is the place of a record in the file.
type position struct {
	line   int
	record int64 // from 1, including the header and skipped records
}

// importBatch contains the rows of one INSERT.
type importBatch struct {
	args []any // row by row
	rows []position
	size int // bytes in args
	// begin and end are the bytes of the file that were read before and after the rows.
	begin, end  int64
	hasDefaults bool
}

func (b *importBatch) add(row tabular.Row) {
	b.args = append(b.args, row.Values...)
	b.rows = append(b.rows, position{row.Line, row.Record})
	for _, v := range row.Values {
		b.size += 8
		switch v := v.(type) {
		case string:
			b.size += len(v)
		case []byte:
			b.size += len(v)
		case tabular.Default:
			b.size, b.hasDefaults = b.size+len(v), true
		}
	}
}

func (b *importBatch) full() bool { return batchFull(len(b.rows), b.size, len(b.args)/len(b.rows)) }

// load sends all rows, or those before a failure.
func (m *importer) load(ctx context.Context) error {
	if m.dropped.kind != "view" && !m.dropped.isVirtual {
		m.plan.UseNumbers()
	}
	mostWeight, err := m.mostWeight(ctx)
	if err != nil {
		return fmt.Errorf("examining table %s: %w", m.order.table, err)
	}
	inTransaction := m.shell.Client.Transaction() != driver.TxNone
	return newFeeder(ctx, m.shell).feed(ctx, feeding{
		mostWeight: mostWeight,
		read:       func(emit func(insertion) error) error { return m.read(ctx, emit) },
		stored: func(insert insertion, changed int64) {
			if m.noteStored(insert.batch.rows, changed); insert.batch.full() {
				m.progress.update(insert.batch.end, m.loaded)
			}
		},
		failed: func(request []insertion, err error) error {
			if len(request) == 1 {
				return m.divide(ctx, request[0].batch.args, request[0].batch.rows, inTransaction, err)
			}
			var rows []position
			for _, insert := range request {
				rows = append(rows, insert.batch.rows...)
			}
			return m.fail(rows, err)
		},
	})
}

// mostWeight returns feeding.mostWeight.
func (m *importer) mostWeight(ctx context.Context) (weight int, err error) {
	switch {
	case m.shell.Client.Transaction() != driver.TxNone, m.file.Size < plainWeight:
		return 0, nil
	case m.dropped.kind != "table":
		return plainWeight, nil
	}
	weight = plainWeight
	err = m.shell.query(ctx, "strong", func([]any) { weight = indexedWeight },
		"SELECT 1 FROM builtin.pragma_index_list(?1) LIMIT 1", m.order.table)
	return weight, err
}

// read passes the INSERTs for all rows to emit, or for those before a failure.
func (m *importer) read(ctx context.Context, emit func(insertion) error) error {
	batch := new(importBatch)
	var plain insertion // the last one without defaults, whose text most others share
	flush := func() error {
		if len(batch.rows) == 0 {
			return nil
		}
		next := insertion{rows: len(batch.rows), size: batch.size, batch: batch}
		if next.SQL, next.Args = plain.SQL, batch.args; batch.hasDefaults || next.rows != plain.rows {
			next.SQL, next.Args = m.insertSQL(batch.args)
		}
		if !batch.hasDefaults {
			plain.SQL, plain.rows = next.SQL, next.rows
		}
		batch = &importBatch{
			args: make([]any, 0, len(batch.args)), rows: make([]position, 0, next.rows),
			begin: batch.end, end: batch.end,
		}
		return emit(next)
	}
	for row, err := range m.plan.Rows(m.source(ctx, func(n int64) { batch.end = n })) {
		if err != nil {
			return cmp.Or(flush(), err)
		}
		if batch.add(row); batch.full() {
			if err := flush(); err != nil {
				return err
			}
		}
	}
	return flush()
}

// noteStored records an INSERT that has succeeded.
func (m *importer) noteStored(rows []position, changed int64) {
	m.dropped.note(rows, changed)
	m.loaded += int64(len(rows))
	m.done = rows[len(rows)-1].record
}

// fail returns the error of a request that ends the import.
func (m *importer) fail(rows []position, err error) error {
	if errors.Is(err, driver.ErrOutcomeUnknown) {
		m.doubtful = rows
	}
	return fmt.Errorf("%s:%d: %w", m.order.Name, rows[0].line, err)
}

// divide handles an INSERT that has failed with err. If the cluster has refused it because of its content, divide sends
// each half separately, until all rows before the invalid one are loaded.
func (m *importer) divide(ctx context.Context, args []any, rows []position, inTransaction bool, err error) error {
	m.undone = inTransaction && m.shell.Client.Transaction() != driver.TxOpen
	refused, is := errors.AsType[*driver.Error](err)
	if is && len(rows) == 1 && (refused.Code == codeMismatch || refused.ExtendedCode == codeDatatype) {
		if misfit := m.plan.Misfit(args); misfit != "" {
			err = fmt.Errorf("%w: %s", err, misfit)
		}
	}
	if !is || m.undone || refused.Class != driver.ClassSQL && refused.Class != driver.ClassTooLarge || len(rows) == 1 {
		return m.fail(rows, err)
	}
	insert := func(args []any, rows []position) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		sql, bound := m.insertSQL(args)
		changed, _, err := m.shell.change(ctx, driver.Request{SQL: sql, Args: bound, Atomic: true})
		if err != nil {
			return m.divide(ctx, args, rows, inTransaction, err)
		}
		m.noteStored(rows, changed[0])
		return nil
	}
	half := len(rows) / 2
	if err := insert(args[:half*len(m.plan.Columns)], rows[:half]); err != nil {
		return err
	}
	return insert(args[half*len(m.plan.Columns):], rows[half:])
}

// insertSQL returns the INSERT for the values of some rows, and its arguments. Full batches without defaults have
// the same text, so that nodes can use a prepared statement.
func (m *importer) insertSQL(values []any) (sql string, args []any) {
	var names []string
	for _, column := range m.plan.Columns {
		names = append(names, sqltext.QuoteName(column.Name))
	}
	text := fmt.Appendf(nil, "INSERT INTO %s(%s) VALUES(", sqltext.QuoteName(m.order.table), strings.Join(names, ","))
	args = values
	if slices.ContainsFunc(values, isDefault) {
		args = slices.DeleteFunc(slices.Clone(values), isDefault)
	}
	text = slices.Grow(text, 4*len(values))
	for row := range slices.Chunk(values, len(names)) {
		for _, value := range row {
			if isDefault(value) {
				text = append(text, defaultExpression(string(value.(tabular.Default)))+","...)
			} else {
				text = append(text, "?,"...)
			}
		}
		text = append(text[:len(text)-1], "),("...)
	}
	return string(text[:len(text)-len(",(")]), args
}

func isDefault(value any) bool {
	_, is := value.(tabular.Default)
	return is
}

// defaultKeywords are the words that have a value as the default of a column.
var defaultKeywords = []string{"null", "true", "false", "current_time", "current_date", "current_timestamp"}

// defaultExpression returns the default of a column as an expression, because VALUES has no keyword for it. As a
// default, a name is a text.
func defaultExpression(definition string) string {
	first := sqltext.First(definition)
	name, is := first.Name()
	if is && first.Text == definition && !slices.Contains(defaultKeywords, sqltext.FoldName(definition)) {
		return "'" + strings.ReplaceAll(name, "'", "''") + "'"
	}
	return "(" + definition + "\n)" // it may end with a comment
}
