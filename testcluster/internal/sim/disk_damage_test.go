package sim

import (
	"errors"
	"testing"

	"github.com/rsqld/rsqld/raft/wal"
)

// TestSettledDamageIsNoticed proves that after damage proposed by Settled, the log has all entries that it
// acknowledged, or returns an error.
func TestSettledDamageIsNoticed(t *testing.T) {
	kinds, silent := map[DamageKind]int{}, 0
	for seed := range uint64(600) {
		d := NewDisk(seed)
		s := logStory{between: honest}
		if err := s.live(d, seed%40); err != nil {
			t.Fatal(err)
		}
		if seed%3 == 0 {
			d.Crash()
		}
		damage, ok := d.Settled(".wal")
		if !ok {
			continue
		}
		d.Inflict(damage)
		if seed%3 == 1 {
			d.Crash()
		}
		w, r, err := wal.Open(s.between.options(d, &s.steps))
		last := r.Log.Last
		if last.Compare(r.HardState.Acked) < 0 {
			last = r.HardState.Acked
		}
		want := s.before.entries
		switch {
		case err != nil:
			kinds[damage.Kind]++
			continue
		case len(want) > 0 && last.Compare(want[len(want)-1].ID) < 0:
			t.Fatalf("seed %d: after %s the log ends at %s and has lost %s", seed, damage, last, want[len(want)-1].ID)
		}
		silent++
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
	}
	for kind := range damageKinds {
		if kinds[kind] < 5 {
			t.Errorf("%s was detected only %d times", kind, kinds[kind])
		}
	}
	if silent == 0 {
		t.Error("no damage affects an unused sector")
	}
}

// TestDamageHeals proves that an unreadable sector can be read again only after it was overwritten completely.
func TestDamageHeals(t *testing.T) {
	d := NewDisk(1)
	f := create(t, d.Mount(), "/f", filled(3*sector, 1))
	d.Inflict(Damage{Name: "f", Kind: Latent, sectors: []int{sector}})
	if _, err := f.ReadAt(make([]byte, 10), sector-1); !errors.Is(err, ErrIO) {
		t.Fatalf("got %v, want an input/output error", err)
	}
	if _, err := f.ReadAt(make([]byte, sector), 0); err != nil {
		t.Fatal(err)
	}
	for _, at := range []int64{sector - 1, sector + 1} {
		if _, err := f.WriteAt(make([]byte, sector), at); !errors.Is(err, ErrIO) {
			t.Fatalf("a write to a part of the sector: %v, want an input/output error", err)
		}
	}
	if _, err := f.WriteAt(make([]byte, sector), sector); err != nil {
		t.Fatal(err)
	}
	if _, err := f.ReadAt(make([]byte, 3*sector), 0); err != nil {
		t.Fatalf("after the write: %v", err)
	}
}
