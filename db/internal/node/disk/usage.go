package disk

import (
	"cmp"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// use is the name that errors have for the files whose paths in the data directory begin with a prefix.
type use struct{ prefix, name string }

// The first use that matches a file applies.
var uses = []use{
	{"db/changes/", "the change feed"},
	{"db/databases/changes/", "the change feed"},
	{"db/tmp/", "temporary files"},
	{"db/unknown/", "db/unknown/"},
	{"db/ballast", ""},
	{"db/", "databases"},
	{"wal/", "the log"},
	{"snapshots/outgoing-link-", ""}, // a second name of a database
	{"snapshots/", "backups and snapshots"},
	{"replaced/", "replaced/"},
}

// usage is the newest result of Volume.Usage, because a full disk refuses many requests.
type usage struct {
	mu   sync.Mutex // guards the fields below
	text string
	at   time.Time
}

// Usage lists what takes the space of the disk, the largest part first.
func (v *Volume) Usage() string {
	u := &v.usage
	u.mu.Lock()
	defer u.mu.Unlock()
	if time.Since(u.at) < SpaceInterval {
		return u.text
	}
	sizes := v.sizesByUse()
	names := slices.Sorted(maps.Keys(sizes))
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(sizes[b], sizes[a]) })
	var parts []string
	for i, name := range names {
		if i == 0 || sizes[name] >= 1<<20 {
			parts = append(parts, SizeText(uint64(sizes[name]))+" of "+name)
		}
	}
	u.text, u.at = strings.Join(parts, ", "), time.Now()
	return u.text
}

// sizesByUse returns the bytes of each use. Files that it cannot read count as other files.
func (v *Volume) sizesByUse() map[string]int64 {
	sizes, known := make(map[string]int64), int64(0)
	count := func(path string, entry fs.DirEntry, unreadable error) error {
		i := slices.IndexFunc(uses, func(u use) bool { return strings.HasPrefix(path, u.prefix) })
		if unreadable != nil || entry.IsDir() || i < 0 || uses[i].name == "" {
			return nil
		}
		if info, gone := entry.Info(); gone == nil {
			sizes[uses[i].name] += info.Size()
			known += info.Size()
		}
		return nil
	}
	for _, dir := range []string{"db", "wal", "snapshots", "replaced"} { // they may be links
		_ = fs.WalkDir(os.DirFS(v.dir.Path), dir, count) // count returns no error
	}
	if free, size, unknown := v.Space(); unknown == nil {
		sizes["other files"] = max(0, size-free-known)
	}
	return sizes
}
