package tabular

import (
	"bytes"
	"encoding/json"
	"io"
	"reflect"
	"runtime"
	"strings"
	"testing"
)

// FuzzJSON proves that the reader finds the end and the members of each value that encoding/json accepts.
func FuzzJSON(f *testing.F) {
	for _, seed := range []string{`{"a":1,"b":[1,{"c":"}"}],"\"":"\\"}`, ` [ 1e3 , "a:b" , [ ] , null ] `, `"x"`,
		`-0`, `{ }`, `[1,`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		j := newJSONReader(strings.NewReader(text), maxRecord)
		first, _ := j.peek() // value has the error
		raw, err := j.value()
		if !json.Valid([]byte(text)) || len(text) > maxMembers || strings.ToValidUTF8(text, "") != text {
			return
		}
		if err != nil || string(raw) != strings.TrimSpace(text) {
			t.Fatalf("%q is read as %q, %v", text, raw, err)
		}
		skipping := newJSONReader(strings.NewReader(string(raw)+","), 0)
		if err := skipping.skip(); err != nil || skipping.offset != int64(len(raw)) {
			t.Fatalf("%d bytes of %q are skipped, %v", skipping.offset, raw, err)
		}
		if first != '{' {
			return
		}
		got, want := map[string]json.RawMessage{}, map[string]json.RawMessage{}
		for _, m := range j.members(nil) {
			got[m.name] = m.value
		}
		if err := json.Unmarshal(raw, &want); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q has the members %s, want %s, %v", text, got, want, err)
		}
	})
}

// FuzzPath proves that the text of a path selects it again.
func FuzzPath(f *testing.F) {
	for _, seed := range []string{"a.b", `$.data[0]."x.y"`, ".", "a..b", ".items[]", `a[b".]`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		path, err := parsePath(text)
		if err != nil {
			return
		}
		if again, err := parsePath(pathText(path)); err != nil || !reflect.DeepEqual(again, path) {
			t.Fatalf("%q is %q, whose text %q is %q, %v", text, path, pathText(path), again, err)
		}
	})
}

// TestJSONLimits proves that input past a limit is refused, and a large wrapper is read, in memory that does not depend
// on its size.
func TestJSONLimits(t *testing.T) {
	defer func(old int) { maxRecord = old }(maxRecord)
	maxRecord = 64 << 10
	for _, c := range []struct{ begin, part, end, want string }{
		{`[{`, `"a":1,`, `"a":1}]`, "more names than a table can have"},
		{`[{"a"`, `,`, `}]`, "more names than a table can have"},
		{`[[`, `1,`, `1]]`, "more names than a table can have"},
		{`[{"a":"`, `x`, `"}]`, "the row is longer than"},
		{`{"a":`, `[`, ``, "the file is incomplete"},
		{`{"about":"`, `x`, `","data":[{"a":1}]}`, ""},
	} {
		middle := bytes.Repeat([]byte(c.part), 1<<20/len(c.part))
		source := func() io.Reader {
			return io.MultiReader(strings.NewReader(c.begin), bytes.NewReader(middle), strings.NewReader(c.end))
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Scan(source, Options{Name: "a.json"})
		runtime.ReadMemStats(&after)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s%s…: %v", c.begin, c.part, err)
		}
		if used := after.TotalAlloc - before.TotalAlloc; used > 6*sampleSize {
			t.Errorf("%s%s… allocates %d bytes", c.begin, c.part, used)
		}
	}
}
