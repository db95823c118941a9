package tabular

import "strings"

// backslashes describes the backslashes in a file that is read without escapes.
type backslashes struct {
	escapes finding // cells whose backslashes all escape a character
	nulls   bool    // a cell is \N, or ends with a backslash that may escape the separator or the line end
	other   bool    // a backslash escapes nothing
}

func (b *backslashes) add(r record) {
	for _, cell := range r.cells {
		if cell == `\N` {
			b.nulls = true
			continue
		}
		if !strings.Contains(cell, `\`) {
			continue
		}
		b.escapes.add(r.line, cell)
		for rest, found := cell, true; ; rest = rest[1:] {
			if _, rest, found = strings.Cut(rest, `\`); !found || rest == "" {
				b.nulls = b.nulls || found
				break
			}
			_, known := escapes[rest[0]]
			b.other = b.other || !known && rest[0] != '\\'
		}
	}
}

// checkBackslashes examines a file with tabs whose backslashes may all be escapes, as MySQL and PostgreSQL write them.
func (s *separatedFile) checkBackslashes(source Source, b backslashes) error {
	o := &s.options
	if s.separator != '\t' || o.Backslash != 0 || b.other || !b.escapes.found() {
		return nil
	}
	if !b.nulls {
		s.warn(b.escapes.line, "the backslashes are kept, first in %s; use --backslash if they are escapes",
			b.escapes.value)
		return nil
	}
	escaped := s.dialect
	escaped.escaped = true
	return o.ambiguous(b.escapes.line, "the backslashes may be escapes, as MySQL and PostgreSQL write them",
		readingOf("--backslash", o.recordsFrom(source, escaped, b.escapes.line)),
		readingOf("--no-backslash", o.recordsFrom(source, s.dialect, b.escapes.line)))
}
