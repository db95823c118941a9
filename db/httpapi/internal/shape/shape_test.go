package shape

import (
	"bytes"
	"encoding/json"
	"testing"
)

// The counts of a valid text are those of the tokens that encoding/json finds.
func FuzzOf(f *testing.F) {
	for _, text := range []string{`[]`, `["a,\"{:","\\",["b",1,{"c":[1,2],"d":{}}]]`, `{"a":[0,0,0],"b":null}`, `]]],"\`} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		got := Of(text)
		if !json.Valid(text) {
			return
		}
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		var want Counts
		count(d, 0, &want)
		if got != want {
			t.Errorf("%s: got %+v, want %+v", text, got, want)
		}
	})
}

// count counts the next value, which is valid.
func count(d *json.Decoder, depth int, c *Counts) {
	token, _ := d.Token()
	open, nested := token.(json.Delim)
	if !nested {
		return
	}
	if open == '{' {
		c.Objects++
	}
	for i := 0; d.More(); i++ {
		if c.Commas += min(i, 1); depth < len(c.Outer) {
			c.Outer[depth] += min(i, 1)
		}
		if open == '{' {
			c.Members++
			d.Token()
		}
		count(d, depth+1, c)
	}
	d.Token()
}
