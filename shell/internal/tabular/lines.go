package tabular

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// role is what becomes of a record of separated values.
type role int

const (
	rowRole role = iota
	headerRole
	emptyRole
	// blankRole is that of a line with an empty value for each column. The whole file decides whether it is a row.
	blankRole
	skippedRole
)

// The reasons for which a user skips records.
const bySkip, byFooter = "--skip", "--footer"

// lineCount counts the lines of a file by their roles.
type lineCount struct{ all, rows, header, empty, skipped int64 }

// roleOf returns the role of a record, and the reason if it is skipped. The scan, the rows and the report all use it.
func (s *separatedFile) roleOf(r record) (_ role, reason string) {
	inside := r.number > s.Before && r.number < s.footer
	switch {
	case r.number == s.header.number:
		return headerRole, ""
	case r.markup != "":
		return skippedRole, r.markup
	case r.blank() && len(r.cells) == len(s.fields) && inside:
		return blankRole, ""
	case r.blank() && r.number <= s.options.Skip && len(r.cells) == len(s.fields) && r.number > s.header.number:
		return skippedRole, bySkip // it may be a row
	case r.blank():
		return emptyRole, ""
	case r.number <= s.options.Skip:
		return skippedRole, bySkip
	case r.number >= s.footer:
		return skippedRole, byFooter
	case !inside && r.commented(), s.isComment(r, len(s.fields)):
		return skippedRole, "a comment"
	case !inside:
		return skippedRole, "a title above the header"
	case s.repeats && slices.Equal(r.cells, s.header.cells):
		return skippedRole, "it repeats the header"
	case len(r.cells) == 1 && r.cells[0] == endMark && len(s.fields) > 1:
		return skippedRole, "Ctrl-Z ends the file"
	}
	return rowRole, ""
}

// countBlanks counts the lines with only empty values. They are rows of NULL in an export. In a file with one column,
// those above the last row are empty values.
func (s *separatedFile) countBlanks(t *tally) {
	rows := int64(0)
	switch {
	case s.nullRows && t.blanks > 0:
		rows, s.last = t.blanks, max(s.last, t.lastBlank)
		if s.options.EmptyIsNull == 0 {
			s.Warnings = append(s.Warnings, fmt.Sprintf("%s: lines without a value are loaded as %s of NULL; "+
				"--empty text skips them", s.options.Name, counted(rows, "row")))
		}
	case len(s.fields) == 1:
		rows = t.inner
	}
	s.rows, s.lines.rows, s.lines.empty = s.rows+rows, s.lines.rows+rows, s.lines.empty+t.blanks-rows
}

// eachRowRecord calls visit for the records that are rows.
func (s *separatedFile) eachRowRecord(source Source, visit func(record) error) error {
	if s.last == 0 {
		return nil
	}
	return s.options.eachRecord(source, s.dialect, func(r record) error {
		role, _ := s.roleOf(r)
		if role == rowRole || role == blankRole && (s.nullRows || len(s.fields) == 1) {
			if err := visit(r); err != nil {
				return err
			}
		}
		if r.number == s.last {
			return io.EOF
		}
		return nil
	})
}

func (s *separatedFile) eachRow(source Source, visit func(Row) error) error {
	values := make([]any, len(s.Columns))
	return s.eachRowRecord(source, func(r record) error {
		clear(values)
		for i, f := range s.fields[:min(len(s.fields), len(r.cells))] {
			if f.position != noColumn {
				values[f.position] = s.value(f, r.cells[i], r.mark(i))
			}
		}
		return visit(Row{values, r.line, r.number})
	})
}

func (s *separatedFile) eachText(source Source, visit func(*field, string, int)) error {
	return s.eachRowRecord(source, func(r record) error {
		for i, f := range s.fields[:min(len(s.fields), len(r.cells))] {
			if !s.isNull(r.cells[i]) {
				visit(f, r.cells[i], r.line)
			}
		}
		return nil
	})
}

func (s *separatedFile) eachSkipped(source Source, visit func(Skipped) error) error {
	return s.options.eachRecord(source, s.dialect, func(r record) error {
		role, reason := s.roleOf(r)
		if role != skippedRole {
			return nil
		}
		skipped := Skipped{Line: r.line, Last: r.line + r.lines - 1, Reason: reason}
		if reason != bySkip && reason != byFooter {
			separator := string([]byte{s.separator})
			skipped.Text = fmt.Sprintf("%.60q", strings.TrimRight(strings.Join(r.cells, separator), separator))
		}
		return visit(skipped)
	})
}

func (s *separatedFile) account() string {
	parts := []string{counted(s.rows, "row")}
	if s.lines.rows != s.rows {
		parts[0] += " in " + counted(s.lines.rows, "line")
	}
	if s.lines.header == 1 {
		parts = append(parts, "1 header")
	} else if s.lines.header > 1 {
		parts = append(parts, "1 header in "+counted(s.lines.header, "line"))
	}
	if s.lines.empty > 0 {
		parts = append(parts, fmt.Sprint(s.lines.empty, " empty"))
	}
	if s.lines.skipped > 0 {
		parts = append(parts, fmt.Sprint(s.lines.skipped, " skipped"))
	}
	return counted(s.lines.all, "line") + ": " + strings.Join(parts, ", ")
}
