package repl

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// messyFile is a random table, and a file in which a person or a program has written it.
type messyFile struct {
	*rand.Rand
	names, kinds []string
	rows         [][]string
	separator    string
	quoting      string // minimal, all, none or backslash
	headed       bool
	padded       bool // each line has a separator for each column
	lines        []string
}

func oneOfThese[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// numberKinds are the kinds of columns that become numbers.
var numberKinds = []string{"id", "count", "amount", "year", "price"}

func newMessyFile(seed uint64) *messyFile {
	m := &messyFile{Rand: rand.New(rand.NewPCG(seed, 0))}
	m.separator, m.quoting = m.pick(",", ",", ";", "\t", "\t", "|"),
		m.pick("minimal", "all", "none", "none", "backslash")
	m.headed, m.padded = m.IntN(4) > 0, m.IntN(2) == 0
	names := []string{"item", "Größe", "unit price", "remark", "place", "sum due", "born", "ref"}
	m.rows = make([][]string, 1+m.IntN(oneOfThese(m.Rand, 3, 10, 10, 130)))
	for _, name := range m.Perm(len(names))[:2+m.IntN(4)] {
		m.addColumn(names[name], m.pick("id", "count", "amount", "year", "price", "text", "text", "text", "kind", "day",
			"zip", "version", "part"))
	}
	if m.headed && m.IntN(4) == 0 {
		m.addNotes()
	}
	m.write()
	return m
}

func (m *messyFile) pick(from ...string) string { return oneOfThese(m.Rand, from...) }

// addColumn adds a column. The first two are always filled, so that no row looks like a title or a note.
func (m *messyFile) addColumn(name, kind string) {
	sparse, strays := len(m.names) > 1 && m.IntN(3) == 0, oneOfThese(m.Rand, 2, 10, 1000)
	for i := range m.rows {
		value := ""
		if !sparse || m.IntN(2) == 0 {
			value = m.value(kind, i, strays)
		}
		m.rows[i] = append(m.rows[i], value)
	}
	m.names, m.kinds = append(m.names, name), append(m.kinds, kind)
}

// value returns a value for a row. One of some texts has a quotation mark.
func (m *messyFile) value(kind string, row, strays int) string {
	switch kind {
	case "id":
		return fmt.Sprint(row + 1)
	case "count":
		return fmt.Sprint(m.Int64N(oneOfThese[int64](m.Rand, 100, 1e6, 1e18)))
	case "amount":
		return fmt.Sprint(oneOfThese(m.Rand, m.IntN(900), m.IntN(900), 1900+m.IntN(200)))
	case "year":
		return fmt.Sprint(1950 + m.IntN(80))
	case "price":
		return fmt.Sprintf("%d.%d%d", m.IntN(300), m.IntN(10), 5*m.IntN(2))
	case "kind":
		return m.pick("monthly", "yearly")
	case "day":
		return fmt.Sprintf(m.pick("2018-02-%02d", "%d Feb 2018"), 1+m.IntN(28))
	case "zip":
		return fmt.Sprintf("%05d", m.IntN(20000))
	case "version":
		return fmt.Sprintf("%d.%s", 1+m.IntN(2), m.pick("1", "10", "2", "20", "9", "11"))
	case "part":
		return m.pick("A7", "12", "1E3", "12E4", "B-204", "99999999999999.99")
	}
	text := m.pick("Blue", "red wine", "Zoë", "Köln", "the end", "O'Neil") +
		m.pick("", " too", " again", " now", " at last")
	if m.IntN(strays) > 0 {
		return text
	}
	forms := []string{`"%s" is back`, `"%s`, `%s"`, `the word "%s"`, `5" of %s`, `"%s" and "red"`}
	if m.quoting != "none" { // without quoting, the first form would be the file of another table
		forms = append(forms, `"%s"`, "%s"+m.separator+" or not", "%s\nand more", "%s\n"+m.separator+`"`)
	}
	return fmt.Sprintf(m.pick(forms...), text)
}

// addNotes adds a column without a name, which has a note beside a few rows.
func (m *messyFile) addNotes() {
	m.names, m.kinds, m.padded = append(m.names, ""), append(m.kinds, "text"), true
	for i := range m.rows {
		m.rows[i] = append(m.rows[i], "")
	}
	for range 1 + m.IntN(2) {
		m.rows[m.IntN(len(m.rows))][len(m.names)-1] = m.pick("paid by card", "ask again", "see below")
	}
}

func (m *messyFile) write() {
	switch m.IntN(10) {
	case 0:
		m.line("Sales of the shop")
	case 1:
		m.line("Sales 2026")
		m.line()
	case 2:
		colon := ":" // without it, a table with two texts could have these rows
		if m.headed && len(m.names) > 2 && m.names[2] != "" && m.rows[0][2] != "" && m.IntN(2) == 0 {
			colon = ""
		}
		m.line("Exported"+colon, "2026-01-31")
		m.line("By"+colon, "the shop")
		m.line()
	case 3:
		m.lines = append(m.lines, "# written by the shop")
	}
	if m.headed {
		m.line(m.names...)
	}
	for i, row := range m.rows {
		if m.line(row...); m.IntN(40) == 0 {
			m.line()
		} else if m.IntN(60) == 0 && i+1 < len(m.rows) {
			m.lines = append(m.lines, "# checked up to here")
		}
	}
	if m.IntN(10) == 0 {
		m.line()
		m.line("Source: the books")
	}
}

func (m *messyFile) line(values ...string) {
	cells := slices.Clone(values)
	for i, cell := range cells {
		switch needs := strings.ContainsAny(cell, m.separator+"\"\n"); {
		case m.quoting == "backslash" && needs:
			cells[i] = `"` + strings.ReplaceAll(cell, `"`, `\"`) + `"`
		case m.quoting == "all", m.quoting == "minimal" && needs:
			cells[i] = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
		}
	}
	for m.padded && len(cells) < len(m.names) {
		cells = append(cells, "")
	}
	m.lines = append(m.lines, strings.Join(cells, m.separator))
}
