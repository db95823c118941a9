package formats

import (
	"log/slog"
	"os"
	"testing"

	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/transport/wire"
)

// packedRows is an sink of the engine.
type packedRows []byte

func (*packedRows) Columns([]model.Column) error { return nil }

func (r *packedRows) Row(packed []byte) error {
	*r = append(*r, packed...)
	return nil
}

// TestArchiveIsRestored restores archives with one row in their snapshot and one in their log. Compression and encryption do not
// always give the same bytes, so only the messages within the objects are compared with what this program writes.
func TestArchiveIsRestored(t *testing.T) {
	text, err := os.ReadFile("testdata/encrypted-1.key")
	check(t, err)
	keys, err := archive.ParseKeys(text)
	check(t, err)
	for name, store := range map[string]archive.Store{
		"plain":     archive.Directory(copySample(t, "archive-1")),
		"encrypted": archive.Encrypted(archive.Directory(copySample(t, "encrypted-1")), keys),
	} {
		t.Run(name, func(t *testing.T) {
			histories, err := archive.Read(t.Context(), store)
			check(t, err)
			history, err := archive.Find(histories, archive.Target{})
			check(t, err)
			restorer := archive.Restorer{Store: store, Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
			restored, err := restorer.Restore(t.Context(), history, archive.Target{})
			check(t, err)
			defer func() { check(t, restored.Close()) }()
			var packed packedRows
			_, err = restored.Query(t.Context(), model.SessionValues{}, "SELECT place FROM t", nil, &packed)
			check(t, err)
			rows, err := wire.DecodeRows(packed, 1, 2)
			checkDecoded(t, rows, [][]any{{"snapshot"}, {"log"}}, err)
		})
	}
}
