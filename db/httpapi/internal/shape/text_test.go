package shape

import (
	"encoding/json"
	"strings"
	"testing"
)

// CheckText refuses a string exactly if the decoder would put a U+FFFD into it that the body does not have.
func FuzzCheckText(f *testing.F) {
	for _, text := range []string{
		"Z\xfcrich", "Zürich", `\ud83d\ude00`, `\uD83D\uDE00a`, `\ud83d`, `\ude00`, `\ude00\ud83d`, `\ud83d\ud83d\ude00`,
		`\ud83da`, `\ud83d\n`, `\\ud83d`, `\\\ud83d`, `\ud83d\\ude00`, `\u00fc\u0000`, `\`, `\u`, `\ud83`, `\ud83d\u`,
		"\xed\xa0\xbd",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		body := []byte(`"` + text + `"`)
		refused, _ := CheckText(body), CheckText([]byte(text)) // the latter ends within an escape
		var decoded string
		if json.Unmarshal(body, &decoded) != nil || strings.Contains(text, "\ufffd") ||
			strings.Contains(strings.ToLower(text), `\ufffd`) {
			return
		}
		if isChanged := strings.Contains(decoded, "\ufffd"); isChanged != (refused != nil) {
			t.Errorf("%s is decoded as %q, and CheckText returns %v", body, decoded, refused)
		}
	})
}
