package memory

import (
	"errors"
	"strings"
	"testing"
)

// Requests get what the limit leaves beside the program and the writer, and the writer gets everything.
func TestBudget(t *testing.T) {
	b := New(512 << 20)
	const requests = (512 - 48 - 116) << 20
	if !b.Requests.Take(requests) || b.Requests.Take(1) {
		t.Errorf("requests get %d bytes of %d, want %d", b.Requests.Used(), b.Limit(), requests)
	}
	b.Requests.Free(100 << 20)
	if !b.Writer.Take(116<<20) || !b.Requests.Take(100<<20) {
		t.Error("the writer takes its reserve, and requests lack it")
	}
	b.Requests.Free(100 << 20)
	if !b.Writer.Take(100<<20) || b.Requests.Take(1) || !b.Writer.Take(1<<40) {
		t.Error("what the writer takes beyond its reserve is not missing for requests")
	}
	if err := b.Requests.Exhausted(); !errors.Is(err, ErrExhausted) || !strings.Contains(err.Error(), "--memory 512MiB") {
		t.Errorf("got error %v, want one that names --memory", err)
	}
	if New(1).Limit() != Least {
		t.Error("a budget may be smaller than a node needs")
	}
	if unlimited := new(Account); !unlimited.Take(1 << 62) {
		t.Error("an account without a budget is limited")
	}
}
