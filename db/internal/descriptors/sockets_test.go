package descriptors

import "testing"

// The numbers are those of the manual for 1,024 files.
func TestKindsShareSockets(t *testing.T) {
	var s sockets
	var taken []func()
	fill := func(kind Kind, want int) {
		t.Helper()
		before := len(taken)
		for range 1024 {
			if free, err := s.take(kind, Divide(1024)); err == nil {
				taken = append(taken, free)
			}
		}
		if got := len(taken) - before; got != want {
			t.Errorf("kind %d gets %d sockets, want %d", kind, got, want)
		}
	}
	fill(HTTP, 404)
	fill(Session, 30)
	fill(Forward, 30)
	fill(Admin, 16)
	for _, free := range taken {
		free()
		free()
	}
	fill(Session, 404)
	fill(HTTP, 30)
	fill(Admin, 16)
}
