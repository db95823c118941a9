package formats

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/changes"
	"github.com/rsqld/rsqld/transport/wire"
)

// feedEvents are the changes of the entries 11 to 13.
var feedEvents = [][]any{
	{int64(11), changes.Schema, nil, nil, nil, nil, nil, "CREATE TABLE t(a PRIMARY KEY, b)"},
	{int64(12), changes.Update, "t", row("a", "b"), row("a"), row(int64(1), nil), row(int64(1), "new"), nil},
	{int64(13), changes.Restore, nil, nil, nil, nil, nil, nil},
}

func row(values ...any) []byte { return wire.AppendRow(nil, values) }

func openFeed(t *testing.T, dir string, applied uint64) *changes.Log {
	log, err := changes.Open(changes.Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
	check(t, err)
	t.Cleanup(func() { check(t, log.Close()) })
	log.Publish(applied, time.Hour)
	return log
}

func writeFeed(t *testing.T, dir string) {
	log := openFeed(t, dir, 10)
	for _, event := range feedEvents {
		index := uint64(event[0].(int64))
		log.Add(row(event...))
		log.Finish(index)
		log.Publish(index, time.Hour)
	}
}

func TestFeedIsWritten(t *testing.T) {
	dir := t.TempDir()
	writeFeed(t, dir)
	sameAsSample(t, dir, "feed-1")
}

func TestFeedIsRead(t *testing.T) {
	named, unnamed := copySample(t, "feed-1"), copySample(t, "feed-1")
	check(t, os.Remove(filepath.Join(unnamed, "format")))
	for _, dir := range []string{named, unnamed} {
		reader, err := openFeed(t, dir, 13).Read(11)
		check(t, err)
		for _, want := range feedEvents {
			frame, ok, err := reader.TryNext()
			if !ok {
				t.Fatalf("the event %v is missing: %v", want, err)
			}
			got, err := wire.DecodeRows(frame.Events, changes.Fields, 1)
			checkDecoded(t, got, [][]any{want}, err)
		}
	}
}

// The events of long writes have the index 0 in their file.
func TestUnnumberedFeedIsRead(t *testing.T) {
	reader, err := openFeed(t, copySample(t, "feed-2"), 11).Read(11)
	check(t, err)
	frame, _, err := reader.TryNext()
	check(t, err)
	got, err := wire.DecodeRows(frame.Events, changes.Fields, 1)
	checkDecoded(t, got, feedEvents[:1], err)
}
