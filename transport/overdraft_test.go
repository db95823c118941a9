package transport

import "testing"

func TestOverdraft(t *testing.T) {
	const plenty = 1 << 30
	var o Overdraft
	if o.Take(1, 0) || !o.Take(6, 10) || o.Take(5, 10) || o.Take(maxOverdraft, plenty) {
		t.Error("the overdraft is not bounded by the memory of others and by its maximum")
	}
	if o.Free(6); !o.Take(maxOverdraft, plenty) {
		t.Error("a refusal or a release has left bytes behind")
	}
}
