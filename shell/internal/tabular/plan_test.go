package tabular

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/cockroachdb/datadriven"
)

func sourceOf(text string) Source { return func() io.Reader { return strings.NewReader(text) } }

// load returns the plan and the rows of a file.
func load(source Source, options Options) (*Plan, []Row, error) {
	plan, err := Scan(source, options)
	if err != nil {
		return nil, nil, err
	}
	var rows []Row
	for row, err := range plan.Rows(source) {
		if err != nil {
			return plan, rows, err
		}
		row.Values = append([]any(nil), row.Values...)
		rows = append(rows, row)
	}
	return plan, rows, nil
}

// TestFiles proves that each file in testdata gives the summary, the warnings and the rows below it, or the error. The directive
// is the name of the file, and a column of table= is NAME:TYPE:DEFAULT, with :! for NOT NULL or :key. A broken bar in
// a file is a backslash.
func TestFiles(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if strings.Contains(path, "fuzz") {
			return // the inputs that FuzzScan has found
		}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			text := strings.NewReplacer(`\r`, "\r", `\n`, "\n", `\t`, "\t", `\_`, "\u00a0", `\z`, "\x1a", "¦",
				`\`).Replace(d.Input)
			plan, rows, err := load(sourceOf(text), optionsOf(t, d))
			if err != nil {
				return "error: " + err.Error()
			}
			lines := []string{plan.Summary(), plan.Account()}
			for skipped, err := range plan.Skipped(sourceOf(text)) {
				if err != nil {
					t.Fatal(err)
				}
				line := fmt.Sprintf("skipped %d-%d: %s %s", skipped.Line, skipped.Last, skipped.Reason, skipped.Text)
				lines = append(lines, strings.TrimSpace(line))
			}
			lines = append(lines, plan.Warnings...)
			for _, row := range rows {
				line := fmt.Sprint(row.Line, ":")
				for i, value := range row.Values {
					line += fmt.Sprintf(" %s=%#v", plan.Columns[i].Name, value)
				}
				lines = append(lines, line)
			}
			return strings.Join(lines, "\n")
		})
	})
}

func optionsOf(t *testing.T, d *datadriven.TestData) Options {
	o := Options{Name: d.Cmd, Text: d.HasArg("text"), IgnoreExtra: d.HasArg("ignore-extra")}
	for _, arg := range d.CmdArgs {
		switch arg.Key {
		case "table":
			for _, column := range arg.Vals {
				parts := strings.Split(column+":::", ":")
				o.Table = append(o.Table,
					Column{Name: parts[0], Type: parts[1], Default: parts[2], NotNull: parts[3] == "!",
						Key: parts[3] == "key"})
			}
		case "skip", "footer":
			n, err := strconv.ParseInt(arg.Vals[0], 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			if arg.Key == "skip" {
				o.Skip = n
			} else {
				o.Footer = &n
			}
		case "csv":
			o.Format, o.Separator = Separated, ","
		case "json":
			o.Format = JSON
		case "header":
			o.Header = WithHeader
		case "no-header":
			o.Header = WithoutHeader
		case "decimal":
			o.Decimal = map[string]byte{"point": '.', "comma": ','}[arg.Vals[0]]
		case "null":
			o.Null = arg.Vals
		case "separator":
			o.Separator = map[string]string{"space": " ", "tab": "\t"}[arg.Vals[0]]
		case "one-column":
			o.OneColumn = true
		case "quotes":
			o.Quotes = choice(arg.Vals[0])
		case "backslash":
			o.Backslash = choice(arg.Vals[0])
		case "row-names":
			o.RowNames = choice(arg.Vals[0])
		case "empty-is-null":
			o.EmptyIsNull = choice(arg.Vals[0])
		case "path":
			o.Path = arg.Vals[0]
		case "by-columns":
			o.ByColumns = true
		case "key":
			o.Key = arg.Vals[0]
		case "types":
			for _, column := range arg.Vals {
				name, declared, _ := strings.Cut(column, ":")
				o.Types = append(o.Types, Column{Name: name, Type: declared})
			}
		}
	}
	return o
}

func choice(word string) Choice { return map[string]Choice{"yes": Yes, "no": No}[word] }

// TestLastRowDecides proves that the types come from the whole file, far beyond the sample.
func TestLastRowDecides(t *testing.T) {
	text := "a;b;c;d\n" + strings.Repeat("1;2;3;1.500\n", sampleSize/6) + "1,5;x;007;2,5\n"
	plan, rows, err := load(sourceOf(text), Options{})
	if err != nil {
		t.Fatal(err)
	}
	const want = "new table (a REAL, b TEXT, c TEXT, d REAL) [1 2 3 1500]"
	if got := fmt.Sprint(plan.Summary(), " ", rows[0].Values); !strings.HasSuffix(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestFailingSource proves that an error at any byte is returned, and never taken for the end of the file.
func TestFailingSource(t *testing.T) {
	broken := errors.New("broken disk")
	for _, text := range []string{"a, b\r\"x\"\"\", 1\r\"y\", 2\r", "a,b\r\nx,\"1\"\r\n", "[{\"a\": 1},\r\n{\"a\": \"x\"}]"} {
		plan, err := Scan(sourceOf(text), Options{})
		if err != nil {
			t.Fatal(err)
		}
		for n := range len(text) - 2 {
			source := func() io.Reader { return io.MultiReader(strings.NewReader(text[:n]), iotest.ErrReader(broken)) }
			if _, err := Scan(source, Options{}); !errors.Is(err, broken) {
				t.Errorf("scan of %q: %v", text[:n], err)
			}
			for _, err = range plan.Rows(source) {
			}
			if !errors.Is(err, broken) {
				t.Errorf("rows of %q: %v", text[:n], err)
			}
		}
	}
}

// TestChangedFile proves that rows which were appended after the scan are left out, and that missing rows are an error.
func TestChangedFile(t *testing.T) {
	for _, c := range [][2]string{{"a\n1\n", "2\n"}, {`{"a":1}`, `{"a":2}`}} {
		plan, err := Scan(sourceOf(c[0]+c[1]), Options{})
		if err != nil {
			t.Fatal(err)
		}
		rows := 0
		for _, err = range plan.Rows(sourceOf(c[0] + c[1] + c[1])) {
			rows++
		}
		if rows != 2 || err != nil {
			t.Errorf("a longer file gives %d rows, %v", rows, err)
		}
		for _, err = range plan.Rows(sourceOf(c[0])) {
		}
		if err == nil || !strings.Contains(err.Error(), "has changed") {
			t.Errorf("a shorter file gives %v", err)
		}
	}
}

// FuzzScan proves that any text gives an error or a plan, that the rows of a plan can be read, that they suit its
// types, and that its lines add up.
func FuzzScan(f *testing.F) {
	for i, seed := range []string{
		"a,b\n1,x\n", "sep=;\r\nTitle;\r\n;\r\na;b\r\n1.234,5;\"x\"\"\"\r\n", "a\tb\r1 000,5\t2\r", "```\na, b\n1, \"2\"\n```", "a|b\n1|2\n3|4\nTotal|6",
		`[{"a":1,"b":[1,{"c":null}]},{"A":1e999}]`, "{\"a\":\"\\u00e9\"}\n{\"b\":-0}", "a,a,,\n\n1\n",
		"a\tb\n\"x\t\\N\ny\"\t1.10\n# c\nz\t1.1\n\x1a", `{"a":{"b":[["x","y"],[1,NaN],null]},"c":1}`,
		"\"a\" \"b\"\n\"1\" 2  X'00'\n",
		`{"a":{"0":1,"1":2},"b":{"0":"c0","1":"\ud83d"}}`, `{"x":{"key":1},"y":{"key":2,"KEY":3}}`,
	} {
		f.Add(seed, uint16(i))
		f.Add(seed, uint16(1<<i))
	}
	f.Fuzz(func(t *testing.T, text string, flags uint16) {
		footer := int64(1)
		o := Options{Skip: int64(flags >> 6 & 3), IgnoreExtra: flags&2 != 0, Header: Header(flags >> 2 & 3 % 3),
			Quotes: Choice(flags >> 8 & 3 % 3), Backslash: Choice(flags >> 10 & 1), RowNames: Choice(flags >> 11 & 1),
			EmptyIsNull: Choice(flags >> 12 & 1), Path: []string{"", "a", ".", "a.b"}[flags>>13&3],
			ByColumns: flags>>15 != 0}
		if flags&1 != 0 {
			o.Table = []Column{{Name: "a", Type: "INTEGER"}, {Name: "b", Default: "1"}}
		}
		if flags&16 != 0 {
			o.Footer = &footer
		}
		if flags&32 != 0 {
			o.Decimal = ','
		}
		plan, rows, err := load(sourceOf(text), o)
		if plan == nil {
			return
		}
		if err != nil || plan.Summary() == "" {
			t.Fatalf("the rows of a plan: %v", err)
		}
		checkLines(t, plan, text)
		for _, row := range rows {
			plan.Misfit(row.Values)
			for i, value := range row.Values {
				var err error
				if text, is := value.(string); is && o.Table == nil && plan.Columns[i].Type == "INTEGER" {
					_, err = strconv.ParseInt(text, 10, 64)
				} else if is && o.Table == nil && plan.Columns[i].Type == "REAL" {
					_, err = strconv.ParseFloat(text, 64)
				}
				if err != nil {
					t.Fatalf("column %v: %v", plan.Columns[i], err)
				}
			}
		}
	})
}

// checkLines proves that each line of separated values is counted once, and that each skipped one is named.
func checkLines(t *testing.T, plan *Plan, text string) {
	named := int64(0)
	for skipped, err := range plan.Skipped(sourceOf(text)) {
		if err != nil {
			t.Fatal(err)
		}
		named += int64(skipped.Last - skipped.Line + 1)
	}
	s, is := plan.file.(*separatedFile)
	if !is {
		return
	}
	n, all := s.lines, int64(strings.Count(strings.TrimSuffix(text, "\n"), "\n")+min(len(text), 1))
	if n.rows+n.header+n.empty+n.skipped != n.all || n.skipped != named || !s.dialect.cr && n.all != all {
		t.Fatalf("%d lines, of which %d are named: %s", all, named, plan.Account())
	}
}
