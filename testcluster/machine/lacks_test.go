package machine

import "testing"

// outcome records how a test ends.
type outcome struct {
	testing.TB
	how string
}

func (o *outcome) Fatalf(string, ...any) { o.how += "failed" }
func (o *outcome) Skipf(string, ...any)  { o.how += "skipped" }

func TestLacks(t *testing.T) {
	for ci, want := range map[string]string{"": "skipped", "true": "failed"} {
		t.Setenv("CI", ci)
		o := &outcome{TB: t}
		if Lacks(o, "a disk"); o.how != want {
			t.Errorf("with CI=%q the test has %q, want %q", ci, o.how, want)
		}
	}
}
