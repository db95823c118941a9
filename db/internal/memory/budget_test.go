package memory

import (
	"errors"
	"slices"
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

// A request that lacks room gets memory that others do not use, unless it can never fit.
func TestReclaim(t *testing.T) {
	b := New(Least)
	var asked []int64
	b.SetReclaim(func(bytes int64) {
		asked = append(asked, bytes)
		b.Requests.Free(100)
	})
	for _, step := range []struct {
		bytes, room int64
		fits        bool
	}{
		{bytes: b.Capacity(), fits: true},
		{bytes: 60, fits: true, room: 40},
		{bytes: 500, room: 140},
		{bytes: b.Capacity() + 1, room: 140},
	} {
		if fits := b.Requests.Take(step.bytes); fits != step.fits || b.Room() != step.room {
			t.Errorf("got %v and room for %d bytes, want %+v", fits, b.Room(), step)
		}
	}
	b.SetReclaim(nil)
	if b.Requests.Take(141) {
		t.Error("memory is reclaimed without a function")
	}
	if want := []int64{60, 500}; !slices.Equal(asked, want) {
		t.Errorf("the budget has asked for %v bytes, want %v", asked, want)
	}
}
