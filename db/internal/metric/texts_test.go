package metric

import (
	"fmt"
	"testing"
)

func TestLongTextsAreRememberedWithinBounds(t *testing.T) {
	var s Statements
	for i := range 600 {
		text := fmt.Sprintf("SELECT %10000d", i)
		s.Add(text, Use{})
		bytes := 0
		for key := range s.byText {
			bytes += len(key.text)
		}
		if found := s.byText[statementKey{text: text}]; found == nil || bytes > maxAllTextBytes {
			t.Fatalf("text %d is remembered as %v among %d bytes", i, found, bytes)
		}
	}
}
