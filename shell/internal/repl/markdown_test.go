package repl

import (
	"html"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/extension"

	"github.com/rsqld/rsqld/db/driver"
)

// TestMarkdownKeepsText proves with another implementation of Markdown that a random text is shown as it is, without a
// link, an image or any other element.
func TestMarkdownKeepsText(t *testing.T) {
	markdown, cell := goldmark.New(goldmark.WithExtensions(extension.GFM)), regexp.MustCompile(`<t[hd]>(.*)</t[hd]>`)
	for seed := range seeds(300, 5000) {
		r, text := rand.New(rand.NewPCG(seed, 0)), ""
		for range 1 + r.IntN(7) {
			text += oneOfThese(r, "![x](y)", "[x](y)", "[1,2]", "[", "]", "(", ")", "!", "*", "_", "__", "`", "~~",
				"|", `\`, "<b>", "&amp;",
				"a", "é", "1", " ", "http://example.org", "www.example.org", "ann@example.org", "$")
		}
		var page strings.Builder
		if err := markdown.Convert([]byte(exportedText(t, "markdown", []driver.Column{{Name: text}},
			[][]any{{text}})), &page); err != nil {
			t.Fatal(err)
		}
		cells := cell.FindAllStringSubmatch(page.String(), -1)
		for _, found := range cells {
			if len(cells) != 2 || strings.Contains(found[1], "<") ||
				html.UnescapeString(found[1]) != strings.TrimSpace(text) {
				t.Fatalf("seed %d: %q is shown as %s", seed, text, page.String())
			}
		}
		if cells == nil {
			t.Fatalf("seed %d: %q gives no table: %s", seed, text, page.String())
		}
	}
}
