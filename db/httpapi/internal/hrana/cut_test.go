package hrana

import (
	"encoding/json"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestPartOfCursorLooksIncomplete(t *testing.T) {
	out := httptest.NewRecorder()
	c := &cursor{out: out, head: []byte("{}\n"), sent: true}
	line := `{"a":"` + strings.Repeat("x", cursorBuffer) + "\"}\n"
	rest, err := c.sendFull([]byte(line))
	if err != nil || out.Body.Len() == 0 || json.Valid(out.Body.Bytes()) || out.Body.String()+string(rest) != line {
		t.Errorf("sent %d of %d bytes, and kept %.20q: %v", out.Body.Len(), len(line), rest, err)
	}
}
