package repl

import (
	"bufio"
	"fmt"
	"regexp"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
)

// markdownRows renders the mode markdown: a table in GitHub's syntax. It always has a header line, because Markdown
// requires one. With .headers off the header line has empty names.
type markdownRows struct {
	layout
	w *bufio.Writer
}

func (r *markdownRows) begin(columns []driver.Column) {
	names, rules := make([]string, len(columns)), make([]string, len(columns))
	for i, column := range columns {
		if r.header() {
			names[i] = markdownText(visibleText(column.Name, ""))
		}
		rules[i] = "---"
	}
	r.line(names)
	r.line(rules)
}

func (r *markdownRows) row(values []any) {
	cells := make([]string, len(values))
	for i, v := range values {
		cells[i] = markdownText(visibleText(v, r.nullText()))
	}
	r.line(cells)
}

func (r *markdownRows) line(cells []string) {
	fmt.Fprintf(r.w, "| %s |\n", strings.Join(cells, " | "))
}

func (r *markdownRows) end() {}

var (
	// markdownEscapes also breaks the addresses of which GitHub makes links.
	markdownEscapes = strings.NewReplacer("\n", "<br>", "<", "&lt;", "&", "&amp;", `\`, `\\`, "|", `\|`,
		"[", `\[`, "*", `\*`, "`", "\\`", "~", `\~`, "$", `\$`, "://", `\://`, "www.", `www\.`, "@", `\@`)
	// underscores matches a run of them with its neighbours. Inside a word it has no meaning.
	underscores = regexp.MustCompile(`[\pL\pN]_+[\pL\pN]+(_+[\pL\pN]+)*|_`)
	vectorForm  = regexp.MustCompile(`^\[[-+\d.e]+(,[-+\d.e]+)+\]$`)
)

// markdownText returns a text that Markdown shows as it is: without links, images, emphasis, code or formulas.
func markdownText(text string) string {
	if vectorForm.MatchString(text) {
		return text
	}
	return underscores.ReplaceAllStringFunc(markdownEscapes.Replace(text), func(found string) string {
		if found == "_" {
			return `\_`
		}
		return found
	})
}
