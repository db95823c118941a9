package archive

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// recovered starts a copy of the node in the next epoch.
func (p *peer) recovered(store Store) *peer {
	next := &peer{node: p.clone(), id: p.id}
	next.uploader = NewUploader(Config{Store: store, Source: next, Member: next, Cluster: "c", Epoch: "1-a",
		Databases: next.Databases})
	return next
}

// A drill on a copy leaves the archive to the original, even if that is idle. After a real loss, the recovered node
// waits for two minutes, also if the clock of the lost leader was ahead.
func TestRecoveredNodeWaitsForSilence(t *testing.T) {
	const idle = 10 * time.Minute
	for _, ahead := range []time.Duration{0, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			store := memory{}
			original := emptyNode(t, time.Now().Add(ahead)).found().as(1, store)
			original.uploader.config.Now = func() time.Time { return time.Now().Add(ahead) }
			copied := original.ship("a").recovered(store)
			copied.insert("x")
			waits := func() bool {
				time.Sleep(defaultInterval)
				err := copied.uploader.shipper.step(t.Context())
				if err != nil && !errors.Is(err, errStillWritten) {
					t.Fatal(err)
				}
				return err != nil
			}
			for end := time.Now().Add(idle); time.Now().Before(end); original.do(original.uploader.shipper.step) {
				if !waits() {
					t.Fatal("the copy writes the archive of a running cluster")
				}
			}
			expectEpochs(t, store, "0: a")
			original.do(original.uploader.shipper.flush)
			lost := time.Now()
			for waits() && time.Since(lost) < time.Hour {
			}
			if waited := time.Since(lost); (waited - 2*time.Minute).Abs() > 2*defaultInterval {
				t.Errorf("the recovered node has waited for %v", waited)
			}
			copied.ship()
			expectEpochs(t, store, "0: a", "1-a: a x")
		})
	}
}

// `rsqld archive snapshot` ends the wait.
func TestRecoveredNodeTakesOver(t *testing.T) {
	store := memory{}
	copied := emptyNode(t, time.Now()).found().as(1, store).ship("a").recovered(store)
	copied.do(copied.uploader.shipper.takeOver)
	copied.ship("x")
	expectEpochs(t, store, "0: a", "1-a: a x")
}
