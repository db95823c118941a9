package tabular

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"
)

// A file is read several times. If only one of these passes fails, at any byte, the import fails with that error, or
// has the same rows or the same refusal as without it.
func TestOnePassFails(t *testing.T) {
	broken := errors.New("the disk is gone")
	for _, text := range []string{
		"Report of May\n\nname;price\nnut;1,5\n\"bolt; long\";2,25\nTotal;3,75\n",
		"name,size\npipe,5\" wide\nrod,7\n",
		"day,count\n01/02/2026,007\n13/02/2026,7\n",
		`{"page": {"next": null}, "data": {"rows": [{"a": 1, "b": {"c": 2}}, {"a": 3}]}}`,
		`{"a": [1, 2], "b": ["x", "y"]}`,
		`{"first": {"a": 1, "b": "x"}, "second": {"a": 2, "b": "y"}}`,
		`[["a", "b"], [1, 2], [3, 4]]`,
		"{\"a\": 1}\n{\"a\": 2}\n",
	} {
		passes := 0
		_, want, refusal := load(func() io.Reader { passes++; return strings.NewReader(text) }, Options{})
		for failing := range passes {
			for size := range len(text) {
				pass := -1
				_, got, err := load(func() io.Reader {
					if pass++; pass != failing {
						return strings.NewReader(text)
					}
					return io.MultiReader(strings.NewReader(text[:size]), iotest.ErrReader(broken))
				}, Options{})
				if !errors.Is(err, broken) && (fmt.Sprint(err) != fmt.Sprint(refusal) || !reflect.DeepEqual(got, want)) {
					t.Errorf("pass %d fails after %q: got %v, %v", failing, text[:size], got, err)
					break
				}
			}
		}
	}
}
