package repl

import (
	"context"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
)

const (
	// importWarnings is the maximum number of printed warnings. Further ones are counted, except in a dry run.
	importWarnings = 10
	// previewRows is the number of rows that a dry run prints.
	previewRows = 10
)

// reportPlan prints what was detected, what becomes of each line, and the warnings.
func (m *importer) reportPlan(ctx context.Context) error {
	say := func(format string, args ...any) { m.progress.say(visibleText(fmt.Sprintf(format, args...), "")) }
	name, warnings := m.order.Name, m.plan.Warnings
	say("%s: %s", name, m.plan.Summary())
	say("%s: %s", name, m.plan.Account())
	for skipped, err := range m.plan.Skipped(m.source(ctx, func(int64) {})) {
		if err != nil {
			return err
		}
		lines := fmt.Sprint(skipped.Line)
		if skipped.Last > skipped.Line {
			lines += fmt.Sprint("-", skipped.Last)
		}
		say("%s:%s: skipped (%s)%s", name, lines, skipped.Reason, strings.TrimSuffix(": "+skipped.Text, ": "))
	}
	shown := len(warnings)
	if !m.order.dryRun {
		shown = min(shown, importWarnings)
	}
	for _, warning := range warnings[:shown] {
		m.progress.warn("%s", warning)
	}
	if shown < len(warnings) {
		say("%s; --dry-run prints all", counted(len(warnings)-shown, "more warning"))
	}
	return nil
}

// preview prints the columns and the first rows as two results.
func (m *importer) preview(ctx context.Context) error {
	m.progress.clear()
	var names []driver.Column
	var types, rows [][]any
	for _, column := range m.plan.Columns {
		names, types = append(names, driver.Column{Name: column.Name}), append(types, []any{column.Name, column.Type})
	}
	for row, err := range m.plan.Rows(m.source(ctx, func(int64) {})) {
		if err != nil {
			return err
		}
		values := make([]any, len(row.Values))
		for i, value := range row.Values {
			values[i] = m.plan.Columns[i].Stored(value)
		}
		if rows = append(rows, values); len(rows) == previewRows {
			break
		}
	}
	if err := m.shell.printRows([]driver.Column{{Name: "column"}, {Name: "type"}}, types); err != nil {
		return err
	}
	if err := m.shell.printRows(names, rows); err != nil {
		return err
	}
	m.progress.say("dry run: nothing was changed")
	return nil
}

// printRows prints rows of the shell itself in the current mode.
func (s *Shell) printRows(columns []driver.Column, rows [][]any) error {
	out := s.sink()
	print := func() error {
		renderer := s.outputLayout().renderer(out.Writer, "")
		renderer.begin(columns)
		for _, row := range rows {
			renderer.row(row)
		}
		renderer.end()
		return out.flush()
	}
	if s.layout.tabular() {
		return out.steer(print) // with colours
	}
	return print()
}

// resume returns the flags with which an import continues after a record.
func (m *importer) resume(record int64) string {
	return strings.TrimSpace(fmt.Sprintf("--skip %d %s", record, m.plan.Resume))
}

// reportLoaded prints which rows the table contains, and where to continue after a failure.
func (m *importer) reportLoaded(failure error) {
	if m.undone {
		fmt.Fprintf(m.shell.Stderr, "nothing of %s was loaded: the transaction was rolled back\n", m.order.Name)
		return
	}
	m.progress.close("imported", m.loaded-m.dropped.ignored, "into "+m.order.table)
	switch {
	case m.doubtful != nil:
		m.shell.unknown = true
		last := m.doubtful[len(m.doubtful)-1]
		fmt.Fprintf(m.shell.Stderr, "the next %s of %s, up to line %d, may have been loaded too: if so, "+
			"continue with %s, otherwise with %s\n"+
			"  missing rows can still arrive later: only a unique key in the table rules out duplicates\n",
			counted(len(m.doubtful), "row"), m.order.Name, last.line, m.resume(last.record), m.resume(m.done))
	case failure != nil && m.loaded > 0 && m.shell.Client.Transaction() != driver.TxNone:
		fmt.Fprintf(m.shell.Stderr, "the rest of %s was not loaded, and the imported rows are not committed:\n"+
			"  if the transaction is rolled back, as it is when a script fails, retry the whole import\n"+
			"  only within this transaction or after its COMMIT, continue with %s\n", m.order.Name, m.resume(m.done))
	case failure != nil && m.loaded > 0:
		fmt.Fprintf(m.shell.Stderr, "the rest of %s was not loaded: continue with %s\n", m.order.Name, m.resume(m.done))
	}
}
