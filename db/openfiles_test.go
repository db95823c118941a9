package db

import (
	"testing"

	"github.com/rsqld/rsqld/db/internal/descriptors"
)

// Descriptors, memory and the connections of SQLite each bound the open databases. The limit for open files is assumed,
// because a machine may not permit so many.
func TestBoundsOfOpenDatabases(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name   string
		files  int
		memory int64
		want   int
	}{
		{"a low limit for open files", 1024, 8 << 30, 25},
		{"a usual limit", 16_384, 8 << 30, 128},
		{"the packaged service", 65_536, 8 << 30, 435},
		{"the connections of SQLite", descriptors.Enough, 64 << 30, 512},
		{"some memory", descriptors.Enough, 1 << 30, 256},
		{"little memory", descriptors.Enough, 256 << 20, 128},
	} {
		config, err := Config{Data: t.TempDir(), Memory: test.memory, fileLimit: test.files}.withDefaults()
		if err != nil {
			t.Fatal(err)
		}
		if config.maxOpen != test.want {
			t.Errorf("%s: %d databases stay open, want %d", test.name, config.maxOpen, test.want)
		}
	}
}
