// Package docs_test checks the Markdown files of the repository, and executes the recipes of the manual.
package docs_test

import (
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"unicode"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/text"
)

// reference matches a link of the form [text][label].
var reference = regexp.MustCompile(`\[[^\[\]]*\]\[[^\[\]]*\]`)

// page is a Markdown file.
type page struct {
	links   []string // destinations of links and images
	anchors []string
	sql     []string // content of the blocks that are marked as SQL
	// undefined are the references without a definition, which are displayed as text.
	undefined []string
}

func parsePage(source []byte) (*page, error) {
	p := new(page)
	document := goldmark.New(goldmark.WithExtensions(extension.Table)).Parser().Parse(text.NewReader(source))
	return p, ast.Walk(document, func(node ast.Node, entering bool) (ast.WalkStatus, error) {
		if !entering {
			return ast.WalkContinue, nil
		}
		switch node := node.(type) {
		case *ast.Link:
			p.links = append(p.links, string(node.Destination))
		case *ast.Image:
			p.links = append(p.links, string(node.Destination))
		case *ast.Heading:
			p.addAnchor(plainText(node, source))
		case *ast.FencedCodeBlock:
			if string(node.Language(source)) == "sql" {
				p.sql = append(p.sql, string(node.Lines().Value(source)))
			}
		}
		if node.Type() == ast.TypeBlock {
			p.undefined = append(p.undefined, reference.FindAllString(unmarkedText(node, source), -1)...)
		}
		return ast.WalkContinue, nil
	})
}

// plainText returns the text of a node without its markup.
func plainText(node ast.Node, source []byte) (plain string) {
	if leaf, ok := node.(*ast.Text); ok {
		return string(leaf.Value(source))
	}
	for child := node.FirstChild(); child != nil; child = child.NextSibling() {
		plain += plainText(child, source)
	}
	return plain
}

// unmarkedText returns the text of a block that is outside of links, code and emphasis.
func unmarkedText(block ast.Node, source []byte) (unmarked string) {
	for child := block.FirstChild(); child != nil; child = child.NextSibling() {
		if leaf, ok := child.(*ast.Text); ok {
			unmarked += string(leaf.Value(source))
		}
	}
	return unmarked
}

// addAnchor adds the anchor that GitHub gives to a heading.
func (p *page) addAnchor(heading string) {
	first := strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
			return unicode.ToLower(r)
		}
		return -1
	}, heading)
	anchor := first
	for n := 1; slices.Contains(p.anchors, anchor); n++ {
		anchor = fmt.Sprintf("%s-%d", first, n)
	}
	p.anchors = append(p.anchors, anchor)
}

// manual is the set of Markdown files in a file system.
type manual struct {
	files fs.FS
	pages map[string]*page // by path
}

func readManual(t *testing.T, files fs.FS) manual {
	t.Helper()
	m := manual{files: files, pages: make(map[string]*page)}
	err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "node_modules"}, entry.Name()):
			return fs.SkipDir
		case path.Ext(name) != ".md":
			return nil
		}
		source, err := fs.ReadFile(files, name)
		if err == nil {
			m.pages[name], err = parsePage(source)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// follow returns the path of the file that a link of a page names, or "" for another site, which it does not contact.
func (m manual) follow(from, link string) (string, error) {
	address, err := url.Parse(link)
	if err != nil || address.IsAbs() {
		return "", err
	}
	to := from
	if address.Path != "" {
		to = path.Join(path.Dir(from), address.Path)
	}
	if _, err := fs.Stat(m.files, to); err != nil {
		return "", fmt.Errorf("%s does not exist", to)
	}
	if target := m.pages[to]; address.Fragment != "" && (target == nil || !slices.Contains(target.anchors, address.Fragment)) {
		return to, fmt.Errorf("%s has no heading #%s", to, address.Fragment)
	}
	return to, nil
}

// faults returns the broken links, and the pages of docs that neither the README nor the index names.
func (m manual) faults() (faults []string) {
	named := make(map[string]bool)
	for name, p := range m.pages {
		for _, link := range p.undefined {
			faults = append(faults, fmt.Sprintf("%s: %s has no definition", name, link))
		}
		for _, link := range p.links {
			to, err := m.follow(name, link)
			if err != nil {
				faults = append(faults, fmt.Sprintf("%s: %v", name, err))
			}
			named[to] = named[to] || name == "README.md" || name == "docs/README.md"
		}
	}
	for name := range m.pages {
		if path.Dir(name) == "docs" && !named[name] {
			faults = append(faults, "README.md: no link to "+name)
		}
	}
	slices.Sort(faults)
	return faults
}

func TestPages(t *testing.T) {
	m := readManual(t, os.DirFS(".."))
	if m.pages["README.md"] == nil {
		t.Fatal("README.md was not found")
	}
	for _, fault := range m.faults() {
		t.Error(fault)
	}
}

// TestFaultsOfPages proves that TestPages finds each kind of fault, and none in correct links or in code.
func TestFaultsOfPages(t *testing.T) {
	files := fstest.MapFS{"main.go": {}}
	for name, source := range map[string]string{
		"README.md": "[a](docs/a.md#gos-max_rows-2) [a](docs/a.md#use-1) [go](main.go) [docs](docs) [site](https://example.net/x.md)\n" +
			"`[code](no.md) a[1][2]`\n\n    [code](no.md)\n",
		"docs/a.md": "# Go's `max_rows`, 2\n## Use\n## Use\n```\n# Comment\n```\n[up](../README.md) [here](#use) [comment](#comment)\n\n" +
			"| a |\n|---|\n| ![picture](no.png) |\n\n[defined][x] and [undefined][y]\n\n[x]: b.md#none\n",
		"docs/b.md": "",
		"DESIGN.md": "[outside](../a.md)",
	} {
		files[name] = &fstest.MapFile{Data: []byte(source)}
	}
	want := []string{
		"DESIGN.md: ../a.md does not exist",
		"README.md: no link to docs/b.md",
		"docs/a.md: [undefined][y] has no definition",
		"docs/a.md: docs/a.md has no heading #comment",
		"docs/a.md: docs/b.md has no heading #none",
		"docs/a.md: docs/no.png does not exist",
	}
	if got := readManual(t, files).faults(); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
