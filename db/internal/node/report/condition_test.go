package report

import (
	"slices"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/heal"
)

// The check not_ready warns if a node is not ready, and no other warning gives the reason (docs/metrics.md).
func TestWithReason(t *testing.T) {
	disk := control.Warning{Check: "disk", Text: "the disk is full"}
	lags := control.Warning{Check: "not_ready", Text: "not ready: it lags", Remedy: NotReadyRemedy}
	type warnings = []control.Warning
	for _, test := range []struct {
		notReady    *fault.Error
		found, want warnings
	}{
		{nil, nil, nil},
		{nil, warnings{disk}, warnings{disk}},
		{&fault.Error{Message: "not ready: the disk is full"}, warnings{disk}, warnings{disk}},
		{&fault.Error{Message: lags.Text}, nil, warnings{lags}},
		{&fault.Error{Message: lags.Text}, warnings{disk}, warnings{disk, lags}},
	} {
		if got := withReason(test.found, test.notReady); !slices.Equal(got, test.want) {
			t.Errorf("%v with %v: got %v", test.notReady, test.found, got)
		}
	}
}

// A survey lists the repairs of the last week.
func TestHealings(t *testing.T) {
	const week = 7 * 24 * time.Hour
	now := time.Date(2030, 1, 20, 12, 0, 0, 0, time.FixedZone("east", 3600))
	got := healings([]heal.Incident{
		{Name: "old", Kind: heal.Damaged, Time: now.Add(-week), Repaired: 1},
		{Name: "shop", Kind: heal.Diverged, Time: now.Add(-week + time.Hour), Repaired: 2,
			Reason: "other rows", Kept: "kept/1", Acknowledged: true},
		{Name: "open", Kind: heal.Damaged, Time: now},
		{Kind: heal.Contested, Time: now, Repaired: 3},
	}, now)
	want := []control.Healing{{Database: "shop", Kind: "diverged", Time: time.Date(2030, 1, 13, 12, 0, 0, 0, time.UTC),
		Reason: "other rows", Kept: "kept/1", Acknowledged: true}}
	if !slices.Equal(got, want) {
		t.Errorf("\n got %+v\nwant %+v", got, want)
	}
}
