package docs_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// guidePage matches a numbered line of the index, and captures its page.
var guidePage = regexp.MustCompile(`(?m)^\d+\. \[[^\]]+\]\(([^)]+)\)`)

// TestGuideIsShort keeps the guide readable in half an hour. It counts words as wc does.
func TestGuideIsShort(t *testing.T) {
	const pages, wordsOfPage, wordsOfGuide = 9, 1400, 9000
	index, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	guide := guidePage.FindAllStringSubmatch(string(index), -1)
	if len(guide) != pages {
		t.Fatalf("the index numbers %d pages, want %d", len(guide), pages)
	}
	total := 0
	for _, page := range guide {
		text, err := os.ReadFile(page[1])
		if err != nil {
			t.Fatal(err)
		}
		words := len(strings.Fields(string(text)))
		if words > wordsOfPage {
			t.Errorf("%s has %d words, more than %d: move its rare cases to the reference", page[1], words, wordsOfPage)
		}
		total += words
	}
	if total > wordsOfGuide {
		t.Errorf("the guide has %d words, more than %d: move rare cases to the reference", total, wordsOfGuide)
	}
}
