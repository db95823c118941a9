package tabular

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/rsqld/rsqld/db/sqltext"
)

// columnNames converts the cells of a header to names, as sqlite3 does: an empty name becomes ?, and equal names get numbers.
// Spaces around a name are removed.
func columnNames(header []string) []string {
	names := make([]string, len(header))
	count, seen := map[string]int{}, map[string]int{}
	for i, cell := range header {
		names[i] = cmp.Or(strings.TrimSpace(cell), "?")
		count[sqltext.FoldName(names[i])]++
	}
	for i, name := range names {
		folded := sqltext.FoldName(name)
		if count[folded] < 2 {
			continue
		}
		seen[folded]++
		for mark := "_"; count[sqltext.FoldName(names[i])] > 0; mark += "_" {
			names[i] = fmt.Sprint(name, mark, seen[folded])
		}
		count[sqltext.FoldName(names[i])] = 1
	}
	return names
}

// noColumn is the index for a name that matches no column.
const noColumn = -1

// matcher finds the columns of a table by the names that a file uses.
type matcher struct {
	exact, loose map[string]int
}

func newMatcher(table []Column) matcher {
	m := matcher{map[string]int{}, map[string]int{}}
	for i, column := range table {
		m.exact[sqltext.FoldName(column.Name)] = i
		key := looseName(column.Name)
		if _, taken := m.loose[key]; taken {
			i = noColumn
		}
		m.loose[key] = i
	}
	return m
}

// looseName returns a name without case, spaces and underscores, so that "First Name" matches first_name.
func looseName(name string) string {
	return strings.Map(func(r rune) rune {
		if r == '_' || unicode.IsSpace(r) {
			return -1
		}
		return r
	}, sqltext.FoldName(name))
}

// find returns the index of a column, or noColumn.
func (m matcher) find(name string) int {
	if i, found := m.exact[sqltext.FoldName(name)]; found {
		return i
	}
	if i, found := m.loose[looseName(name)]; found {
		return i
	}
	return noColumn
}

// match is the comparison of a record with the names of a table.
type match struct {
	record
	columns []int // for each cell
	known   int   // cells that name a column
	unknown int   // other cells that are not empty
	values  int   // those of them that are numbers or dates
	all     bool  // every column of the table is named
}

func (m matcher) match(r record) match {
	found := match{record: r}
	taken := map[int]bool{}
	for i, name := range columnNames(r.cells) {
		column := m.find(name)
		if column == noColumn {
			column = m.find(r.cells[i]) // the first of several equal names
		}
		switch {
		case column != noColumn && !taken[column]:
			taken[column] = true
			found.known++
		case isEmpty(r.cells[i]):
			column = noColumn
		default:
			column = noColumn
			if found.unknown++; !slices.Contains([]class{word, code}, r.class(i)) {
				found.values++
			}
		}
		found.columns = append(found.columns, column)
	}
	found.all = found.known == len(m.exact)
	return found
}

// isHeader reports whether so many cells name columns that the record cannot be taken for a row.
func (m match) isHeader() bool {
	if m.known == 1 {
		return m.values == 0 && (m.all || m.unknown == 0 && len(m.cells) <= 2 && m.number == 1)
	}
	return m.known > 1 && (m.all || m.values == 0)
}

// inPlace reports whether each name is at the position of its column.
func (m match) inPlace() bool {
	for i, column := range m.columns {
		if column != noColumn && column != i {
			return false
		}
	}
	return true
}

// quoteAll returns a list of names for a message.
func quoteAll(names []string) string {
	names = slices.Clone(names)
	for i, name := range names {
		names[i] = fmt.Sprintf("%.40q", name)
	}
	return list(names)
}

// list joins the first items of a list for a message.
func list(items []string) string {
	const most = 12
	if len(items) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(items[:most], ", "), len(items)-most)
	}
	return strings.Join(items, ", ")
}
