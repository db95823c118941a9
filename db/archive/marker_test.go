package archive

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// markedArchive returns a node whose encrypted archive has markers of all kinds, and the objects as they are stored.
func markedArchive(t *testing.T) (*node, *Uploader, memory) {
	n, raw := newNode(t), memory{}
	u := NewUploader(Config{Store: Encrypted(raw, keysOf(t, newKey(t))), Source: n, Cluster: "c", Epoch: "0", Now: func() time.Time { return n.now }})
	n.archive(u)
	n.run("insert into t(b) values (1)")
	for range 3 {
		n.now = n.now.Add(time.Minute)
		n.do(u.Flush)
	}
	if err := RecordVerification(t.Context(), u.config.Store, historyOf(t, u), n.Set.Applied()); err != nil {
		t.Fatal(err)
	}
	return n, u, raw
}

// TestForgedMarkers proves that a marker under another name states nothing, that a check names it, and that the leader removes it.
func TestForgedMarkers(t *testing.T) {
	t.Parallel()
	n, u, raw := markedArchive(t)
	before, last, future := historyOf(t, u), n.Set.Applied(), time.Now().Add(1000*day).Truncate(time.Second)
	forged := []string{
		objectName("c/0", currentDir, last, 0, future), objectName("c/0", beginDir, last, 0, future), objectName("c/0", verifiedDir, last, 0, future),
	}
	for _, name := range forged {
		raw[name] = raw[before.currents[0].name]
	}
	h := historyOf(t, u)
	if h.floor() != before.floor() || !h.Verified.Equal(before.Verified) {
		t.Errorf("the history begins at %d, and was verified at %v", h.floor(), h.Verified)
	}
	if _, err := Find([]History{*h}, Target{Time: future}); !errors.Is(err, ErrNoSuchMoment) || !errors.Is(err, ErrDamaged) {
		t.Errorf("the time of the forged marker: %v", err)
	}
	if got, err := restore(t, u, h, Target{Time: n.now}, t.TempDir()); got != content(t, n.Default()) {
		t.Errorf("the time of a true marker: %v, %v", got, err)
	}

	// A later marker of another entry hides the forged one from the listing.
	if _, err := putMarker(t.Context(), u.config.Store, "c/0", currentDir, last+5, future); err != nil {
		t.Fatal(err)
	}
	if _, err := restore(t, u, historyOf(t, u), Target{Time: future}, t.TempDir()); !errors.Is(err, ErrDamaged) {
		t.Errorf("a forged marker before a gap: %v", err)
	}
	r := Restorer{Store: u.config.Store, Dir: t.TempDir()}
	for _, name := range forged {
		if err := r.Check(t.Context()); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), name) {
			t.Errorf("the check does not name %s: %v", name, err)
		}
	}
	delete(raw, objectName("c/0", currentDir, last+5, 0, future))
	n.archive(u)
	if err := r.Check(t.Context()); err != nil {
		t.Errorf("after the check by the leader: %v", err)
	}
}

// The first marker is never deleted, so its key may be gone.
func TestMarkerOfRemovedKey(t *testing.T) {
	t.Parallel()
	n, u, raw := markedArchive(t)
	first, old := historyOf(t, u).begins[0].name, keysOf(t, newKey(t))
	raw[first] = old.seal(old.first, first, []byte("ok\n"))
	if got, err := restore(t, u, historyOf(t, u), Target{Time: n.now}, t.TempDir()); got != content(t, n.Default()) {
		t.Errorf("got %v, %v", got, err)
	}
	if err := (&Restorer{Store: u.config.Store, Dir: t.TempDir()}).Check(t.Context()); err != nil {
		t.Error(err)
	}
}
