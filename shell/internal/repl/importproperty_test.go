package repl

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/shell/internal/tabular"
)

// trip is the import of a messy file into a new or an existing table.
type trip struct {
	*messyFile
	name, text string
	table      []tabular.Column
}

// attempt is the result of an import with some flags.
type attempt struct {
	plan       *tabular.Plan
	refusal    error
	difference string // from the table, or ""
}

func (p trip) source() io.Reader { return strings.NewReader(p.text) }

func (p trip) try(t *testing.T, flags string) (a attempt) {
	args, err := splitWords(flags+" "+p.name+" t", false)
	if err != nil {
		t.Fatal(err)
	}
	order, err := parseImport(args, "")
	if err != nil {
		t.Fatalf("%s: %v", flags, err)
	}
	order.Table = p.table
	if a.plan, a.refusal = tabular.Scan(p.source, order.Options); a.refusal != nil {
		return a
	}
	var rows [][]any
	for row, err := range a.plan.Rows(p.source) {
		if err != nil {
			t.Fatal(err)
		}
		rows = append(rows, slices.Clone(row.Values))
	}
	a.difference = p.compare(a.plan.Columns, rows)
	p.checkAccount(t, a.plan, len(rows))
	return a
}

// compare describes the first difference between some rows and the table.
func (p trip) compare(columns []tabular.Column, rows [][]any) string {
	if len(rows) != len(p.rows) || len(columns) != len(p.names) {
		return fmt.Sprintf("%d rows of %d columns", len(rows), len(columns))
	}
	for j, column := range columns {
		if p.headed && p.names[j] != "" && column.Name != p.names[j] {
			return "the column " + column.Name
		}
		for i, row := range rows {
			got, want := plainText(column.Stored(row[j]), ""), p.rows[i][j]
			if real, is := column.Stored(row[j]).(float64); is && p.kinds[j] == "price" {
				got = strconv.FormatFloat(real, 'f', 2, 64)
			} else if is && p.sameScale(j) {
				got = strconv.FormatFloat(real, 'f', len(want)-strings.Index(want, ".")-1, 64)
			}
			if got != want {
				return fmt.Sprintf("%q for %q", got, want)
			}
		}
	}
	return ""
}

// sameScale reports whether all values of a column have a fraction of the same length, which gives them back.
func (p trip) sameScale(column int) bool {
	scales := map[int]bool{}
	for _, row := range p.rows {
		if _, fraction, _ := strings.Cut(row[column], "."); row[column] != "" {
			scales[len(fraction)] = true
		}
	}
	return len(scales) == 1 && !scales[0]
}

var accountForm = regexp.MustCompile(
	`^(\d+) lines?: (\d+) rows?(?: in (\d+) lines?)?` +
		`(?:, (1) header(?: in (\d+) lines)?)?(?:, (\d+) empty)?(?:, (\d+) skipped)?$`)

// checkAccount proves that the summary adds up to the lines of the file, and that each skipped line is named.
func (p trip) checkAccount(t *testing.T, plan *tabular.Plan, rows int) {
	found := accountForm.FindStringSubmatch(plan.Account())
	if found == nil {
		t.Fatal(plan.Account())
	}
	var n [8]int
	for i, text := range found[1:] {
		n[i+1], _ = strconv.Atoi(text) // 0 for a part that is absent
	}
	named := 0
	for skipped, err := range plan.Skipped(p.source) {
		if err != nil || skipped.Reason == "" {
			t.Fatalf("%+v, %v", skipped, err)
		}
		named += skipped.Last - skipped.Line + 1
	}
	if all := strings.Count(p.text, "\n"); n[1] != all || max(n[2], n[3])+max(n[4], n[5])+n[6]+n[7] != all ||
		n[2] != rows || n[7] != named {
		t.Fatalf("%q has %d lines, %d rows and %d named lines: %s", p.text, all, rows, named, plan.Account())
	}
}

// flagsForm matches the flags that a message offers together.
var flagsForm = regexp.MustCompile(`( ?--((skip|footer) \d+|null \S+|empty \w+|` +
	`(separator|type|decimal) ("(\\.|[^"])*"|[^ ;]+)|[a-z-]+))+`)

// solves reports whether the flags that an attempt offers, and those of the next attempts, give the table.
func (p trip) solves(t *testing.T, flags string, a attempt, depth int) bool {
	var offers string
	switch {
	case a.refusal != nil:
		offers, _, _ = strings.Cut(a.refusal.Error(), "\n")
	case a.difference == "":
		return true
	default:
		offers = a.plan.Summary() + "\n" + strings.Join(a.plan.Warnings, "\n")
	}
	return depth > 0 && slices.ContainsFunc(flagsForm.FindAllString(offers, -1), func(more string) bool {
		return !strings.Contains(flags, more) && p.solves(t, flags+" "+more, p.try(t, flags+" "+more), depth-1)
	})
}

// undecidable reports whether the file is also an ordinary file of another table, so that no import can refuse it.
func (p trip) undecidable(a attempt) bool {
	warns := func(text string) bool { return strings.Contains(strings.Join(a.plan.Warnings, ""), text) }
	// Only texts are no sign of a missing header, 1.10 beside 1.9 may be a price, and an export has rows of NULL.
	texts := true // in the first row
	for i, kind := range p.kinds {
		texts = texts && (p.rows[0][i] == "" || kind == "text" || kind == "kind" || kind == "part")
	}
	return !p.headed && texts && strings.Contains(a.plan.Summary(), "assumed") ||
		slices.Contains(p.kinds, "version") && warns("loses its last zero") || p.table != nil && warns("of NULL")
}

func newTrip(seed uint64) trip {
	m := newMessyFile(seed)
	p := trip{messyFile: m, name: "f.csv", text: strings.Join(m.lines, m.pick("\n", "\n", "\r\n")) + "\n"}
	if m.separator == "\t" {
		p.name = m.pick("f.tsv", "f.txt")
	}
	if m.IntN(3) == 0 && !slices.Contains(m.names, "") {
		for i, name := range m.names {
			column := tabular.Column{Name: name, Type: "TEXT"}
			if slices.Contains(numberKinds, m.kinds[i]) {
				column.Type = map[bool]string{true: "REAL", false: "INTEGER"}[m.kinds[i] == "price"]
			}
			p.table = append(p.table, column)
		}
	}
	return p
}

// TestMessyFiles proves that a table with stray quotation marks, notes, titles, years, codes or no header is imported
// exactly, or is refused with flags that then give it. Where the file is also that of another table, the import names
// its assumption and these flags. Each summary adds up.
func TestMessyFiles(t *testing.T) {
	outcomes, all := map[string]int{}, 0
	for seed := range seeds(150, 3000) {
		p := newTrip(seed)
		a, outcome := p.try(t, ""), "exact"
		if a.refusal != nil {
			outcome = "refused"
		} else if a.difference != "" {
			outcome = "assumed"
		}
		if outcome == "assumed" && !p.undecidable(a) || !p.solves(t, "", a, 5) {
			outcome = "wrong"
			if a.plan != nil {
				a.difference += fmt.Sprintf(": %s %q", a.plan.Summary(), a.plan.Warnings)
			}
			t.Errorf("seed %d, %d columns exist: %.500q: %.300v %s", seed, len(p.table), p.text, a.refusal,
				a.difference)
		}
		outcomes[outcome]++
		all++
	}
	if t.Log(outcomes); all >= 100 && 2*outcomes["exact"] < all {
		t.Errorf("only %d of %d files need no flag", outcomes["exact"], all)
	}
}
