package sqltext

import "testing"

// TestNearest proves that a misspelled word is recognized and a different word is not.
func TestNearest(t *testing.T) {
	names := []string{"--join", "--listen", "--data", "--name", "--token", "a"}
	for word, want := range map[string]string{
		"--jion": "--join", "--JOIN": "--join", "--lissten": "--listen", "--dta": "--data", "--zebra": "",
		"--jo": "", "": "", "b": "", "A": "a",
	} {
		if got := Nearest(word, names); got != want {
			t.Errorf("%q is taken for %q, want %q", word, got, want)
		}
	}
}

// TestDistance proves that each kind of change counts as one.
func TestDistance(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want int
	}{
		{"", "", 0}, {"abc", "abc", 0}, {"abc", "ab", 1}, {"abc", "abd", 1}, {"abc", "acb", 1}, {"abc", "bca", 2},
		{"kitten", "sitting", 3}, {"abc", "", 3}, {"abcdefghijkl", "", 9},
	} {
		if got := distance(c.a, c.b, 9); got != c.want {
			t.Errorf("from %q to %q are %d changes, want %d", c.a, c.b, got, c.want)
		}
		if got := distance(c.b, c.a, 9); got != c.want {
			t.Errorf("from %q to %q are %d changes, want %d", c.b, c.a, got, c.want)
		}
	}
}
