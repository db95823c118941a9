package wire

import (
	"bytes"
	"testing"
)

func TestConfirmers(t *testing.T) {
	two := AppendConfirmer(AppendConfirmer(nil, 2, 0x0102), 3, 9)
	const layout = "\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x01\x02"
	if !bytes.HasPrefix(two, []byte(layout)) {
		t.Errorf("the field is % x", two)
	}
	for name, c := range map[string]struct {
		field             []byte
		node, incarnation uint64
		want              bool
	}{
		"first":           {two, 2, 0x0102, true},
		"second":          {two, 3, 9, true},
		"another process": {two, 2, 9, false},
		"across two":      {two, 0x0102, 3, false},
		"empty":           {nil, 0, 0, false},
		"truncated":       {two[:len(two)-1], 2, 0x0102, false},
		"too long":        {bytes.Repeat(two, maxConfirmers), 3, 9, false},
	} {
		if got := HasConfirmer(c.field, c.node, c.incarnation); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
