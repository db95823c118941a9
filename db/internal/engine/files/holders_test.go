package files

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// heap is a Holder of so many bytes.
type heap int64

func (h *heap) Spare() int64        { return int64(*h) }
func (h *heap) Release(bytes int64) { *h -= min(*h, heap(bytes)) }

// Holders release in their order, only for a need that can be met, and once for all who have that need.
func TestHolders(t *testing.T) {
	for _, c := range []struct {
		ask    func(*Holders, Rank, func() int64)
		keeps  Rank
		wanted heap
		left   [ranks]heap
	}{
		{(*Holders).Release, AllHolders, 0, [...]heap{10, 10, 10, 10}},
		{(*Holders).Release, AllHolders, 15, [...]heap{0, 5, 10, 10}},
		{(*Holders).Release, AllHolders, 40, [...]heap{0, 0, 0, 0}},
		{(*Holders).Release, AllHolders, 41, [...]heap{10, 10, 10, 10}},
		{(*Holders).Refill, AllHolders, 25, [...]heap{0, 0, 5, 10}},
		{(*Holders).Refill, AllHolders, 41, [...]heap{0, 0, 0, 0}},
		{(*Holders).Release, ExceptFeeds, 31, [...]heap{10, 10, 10, 10}},
		{(*Holders).Refill, ExceptFeeds, 31, [...]heap{0, 0, 0, 10}},
	} {
		var hs Holders
		held := [...]heap{10, 10, 10, 10}
		for i, r := range []Rank{ReplacedFiles, ExtraLog, FrozenDatabases, ChangeFeeds} {
			hs.Set(r, &held[i])
		}
		missing := func() int64 { return int64(c.wanted - (40 - held[0] - held[1] - held[2] - held[3])) }
		var requests sync.WaitGroup
		for range 8 {
			requests.Go(func() { c.ask(&hs, c.keeps, missing) })
		}
		requests.Wait()
		if held != c.left {
			t.Errorf("after a need of %d they hold %v, want %v", c.wanted, held, c.left)
		}
	}
}

// A frozen database costs nothing while its original exists, and all of its size after a drop.
func TestFrozenDatabaseIsDropped(t *testing.T) {
	frozen, path := FrozenHolder{&Disk{SnapshotDir: t.TempDir()}}, filepath.Join(t.TempDir(), "main.sqlite")
	if err := os.WriteFile(path, make([]byte, 1000), 0o600); err != nil {
		t.Fatal(err)
	}
	s := frozen.Disk.NewScratch()
	defer s.Close()
	link, isLinked := s.link(path)
	frozen.Release(1)
	if err := s.Err(); err != nil {
		t.Fatalf("a job that takes no space ends with %v", err)
	}
	RemoveDatabase(path)
	if got, want := frozen.Spare(), DatabaseBytes(link); got != want {
		t.Errorf("it spares %d bytes, want %d", got, want)
	}
	frozen.Release(1)
	if Full(s.Err()) != isLinked || DatabaseBytes(link) > 0 {
		t.Errorf("the job returns %v, and keeps %d bytes", s.Err(), DatabaseBytes(link))
	}
}
