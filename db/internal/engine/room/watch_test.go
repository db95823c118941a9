package room

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// feedOnDisk is a disk whose only holder is a change feed.
type feedOnDisk struct{ free, feed int64 }

func (d *feedOnDisk) Spare() int64 { return d.feed }

func (d *feedOnDisk) Release(bytes int64) {
	d.free += bytes
	d.feed -= bytes
}

// The feeds give way to a running write only while it is no larger than the reserve, even if its footprint is old.
func TestWatchOfOutdatedFootprint(t *testing.T) {
	const reserve, feed = 80, 1000
	// In a step the writer measures its pages unless they are 0, and then takes bytes of the disk.
	type step struct{ pages, takes int64 }
	for name, test := range map[string]struct {
		free  int64
		steps []step
		fits  bool
	}{
		"small":                      {100, []step{{30, 30}, {60, 10}}, true},
		"measured losses count once": {100, []step{{10, 60}, {70, 10}}, true},
		"grown since its footprint":  {340, []step{{30, 70}, {75, 50}}, false},
		"one long step":              {190, []step{{0, 60}, {0, 60}}, false},
	} {
		d := &feedOnDisk{free: test.free, feed: feed}
		disk := &files.Disk{Reserve: reserve, FreeSpace: func(string) (int64, error) { return d.free, nil }}
		disk.Holders.Set(files.ChangeFeeds, d)
		file := filepath.Join(t.TempDir(), "db")
		room := &Room{
			Disk:   disk,
			File:   func() string { return file },
			Limits: func() *model.Settings { return new(model.Settings) },
		}
		watch := room.Watch(false)
		var err error
		for _, s := range test.steps {
			var measured *sqlite.Footprint
			if s.pages > 0 {
				measured = &sqlite.Footprint{Growth: s.pages, Log: s.pages, Changed: s.pages}
			}
			d.free -= s.takes
			err = errors.Join(err, watch.Check(measured))
		}
		if errors.Is(err, files.ErrTrialSpace) == test.fits || (d.feed < feed) != test.fits {
			t.Errorf("%s: the feed keeps %d of %d bytes, and the write gets %v", name, d.feed, feed, err)
		}
	}
}
