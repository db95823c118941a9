package read

import (
	"fmt"
	"testing"
)

func TestLingeringSkipsOnlyItsText(t *testing.T) {
	var l lingering
	l.add("large")
	for i := range 1000 {
		if l.skips(fmt.Sprint("small", i)) {
			t.Fatalf("the text %d is skipped", i)
		}
		if got := l.skips("large"); got != (i < skippedAttempts) {
			t.Fatalf("attempt %d: skips is %t", i, got)
		}
	}
}
