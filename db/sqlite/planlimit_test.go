package sqlite

import "testing"

// The manual advises LIMIT +? for a limit that varies.
func TestVaryingLimit(t *testing.T) {
	for limit, want := range map[string]bool{"?": true, "+?": false} {
		c := planConn(t, "reader", "")
		for n := range int64(3) {
			_, recompiled := runCached(t, c, "SELECT * FROM users LIMIT "+limit, Value{Type: Integer, Int: n + 1})
			if n > 0 && (recompiled > 0) != want {
				t.Errorf("LIMIT %s is compiled %d more times", limit, recompiled)
			}
		}
	}
}
