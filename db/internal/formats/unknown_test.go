package formats

import (
	"encoding/binary"
	"hash/crc32"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
)

// futureFormats gives a file of a data directory the format 99.
var futureFormats = map[string]func([]byte) []byte{
	"node.json": func(content []byte) []byte {
		return regexp.MustCompile(`"format": *\d+`).ReplaceAll(content, []byte(`"format": 99`))
	},
	"db/changes/format": func([]byte) []byte { return []byte("99\n") },
	"wal/0*": func(segment []byte) []byte {
		const checksumAt = 4096 - 4
		binary.LittleEndian.PutUint32(segment[8:], 99)
		binary.LittleEndian.PutUint32(segment[checksumAt:], crc32.Checksum(segment[:checksumAt], crc32.MakeTable(crc32.Castagnoli)))
		return segment
	},
}

// TestUnknownFormats proves that a node refuses what a later program wrote, names the way out, and changes no file.
func TestUnknownFormats(t *testing.T) {
	config := db.Config{Data: t.TempDir(), Listen: "127.0.0.1:0", Advertise: "127.0.0.1:1",
		Logger: slog.New(slog.DiscardHandler)}
	node, err := db.Open(t.Context(), config)
	check(t, err)
	check(t, node.Close(t.Context()))
	check(t, os.CopyFS(filepath.Join(config.Data, "db", "changes"), os.DirFS("testdata/feed-1")))
	for pattern, change := range futureFormats {
		t.Run(pattern, func(t *testing.T) {
			future := config
			future.Data = t.TempDir()
			check(t, os.CopyFS(future.Data, os.DirFS(config.Data)))
			paths, err := filepath.Glob(filepath.Join(future.Data, pattern))
			check(t, err)
			for _, path := range paths {
				content, err := os.ReadFile(path)
				check(t, err)
				check(t, os.WriteFile(path, change(content), 0o600))
			}
			before := readTree(t, future.Data)
			node, err := db.Open(t.Context(), future)
			if err == nil {
				t.Fatalf("the node has started after a change of %v: %v", paths, node.Close(t.Context()))
			}
			if !regexp.MustCompile(`format "?99`).MatchString(err.Error()) || !strings.Contains(err.Error(), ": use ") {
				t.Errorf("the error lacks the format or the way out: %v", err)
			}
			if changed := differences(before, readTree(t, future.Data)); len(changed) > 0 {
				t.Errorf("the refusal has changed %v", changed)
			}
		})
	}
}
