package tabular

import "strings"

// checkFirst refuses a first row that has words where all others have numbers. It is a header with other names, or
// contains units.
func (s *separatedFile) checkFirst(r record) error {
	if r.number == 0 && s.creates() && s.options.Header == 0 {
		s.warn(s.header.line, "the file has no row below its header; use %s--no-header if the line is a row",
			skipFlag(s.header))
	}
	if r.number == 0 || r.hasValues() || s.options.Header != 0 || s.options.Skip > 0 && !s.creates() {
		return nil
	}
	var odd *field
	words := false // in the columns of text
	for i, f := range s.fields {
		switch {
		case classify(r.cell(i)) == empty || f.binary:
		case f.text.count == 1 && f.numbers > 0 && !strings.ContainsAny(r.cell(i), "0123456789") &&
			f.text.line == r.line:
			odd = f
		default:
			words = true
		}
	}
	units := odd != nil && !words && len(s.fields) > 1 && odd.numbers > 1
	switch {
	case s.export && units:
		s.warn(r.line, "the line is loaded as a row, because the file has the form of an export; "+
			"use --skip %d if it contains units", r.number)
	case s.export:
	case odd != nil && s.header.number == 0:
		return s.options.errorAt(r.line, "the line looks like a header, because column %q has %s above its numbers, "+
			"but it does not name the columns of the table: use --skip %d to load the rest by position, "+
			"or --no-header to load it too",
			odd.name, odd.text.value, r.number)
	case units:
		return s.options.errorAt(r.line, "the line looks like units or a second header, "+
			"because column %q has %s above its numbers: remove the line, or use %s to load it as a row",
			odd.name, odd.text.value, skipFlag(s.header)+"--header")
	case s.header.number == 0 && !s.assumed && newMatcher(s.options.Table).match(r).known > 0:
		s.warn(r.line, "the line contains the name of a column and is loaded as a row; "+
			"use --skip %d if it is a header", r.number)
	}
	return nil
}

// checkWidths reports the rows that do not have one value for each field. Some rows with more values indicate a
// separator in a value, which shifts the following ones.
func (s *separatedFile) checkWidths(t *tally) error {
	if t.long.found() && !s.options.IgnoreExtra {
		remedy := "--ignore-extra to drop the last values"
		if len(s.options.Generated) > 0 && s.header.number == 0 {
			remedy = "a header with the names if the file has the generated columns too, or " + remedy
		}
		if t.long.count == s.rows && s.header.number > 0 && !s.rowNames {
			remedy = "--row-names if the header lacks the name of the first column, or " + remedy
		}
		return s.options.errorAt(t.long.line, "the row has more values than the %s, and %s is left over: "+
			"quote the values that contain %s, or use %s",
			counted(int64(len(s.fields)), "column"), t.long.value, separatorName(s.separator), remedy)
	}
	report := func(at finding, format string, args ...any) {
		if at.found() {
			s.warn(at.line, strings.Replace(format, "ROWS", counted(at.count, "row"), 1), args...)
		}
	}
	report(t.long, "more than %s in ROWS: the extra values are not loaded, first %s",
		counted(int64(len(s.fields)), "value"), t.long.value)
	report(t.short, "fewer than %d values in ROWS, first after %s: the rest is NULL", len(s.fields), t.short.value)
	report(t.stray, "a quotation mark inside a quoted field is not doubled in ROWS: it is kept")
	report(t.comments, "what may be a comment is loaded as ROWS, because it has the shape of one, first %s",
		t.comments.value)
	report(t.headers, "the names of the header are loaded as ROWS")
	for i, f := range s.fields {
		if i > 0 && f.unnamed && f.filled.found() && s.creates() {
			s.warn(f.filled.line, "column %d has %s but no name in the header, and is named %q", i+1, f.filled.value,
				f.name)
		}
	}
	return nil
}
