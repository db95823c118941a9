package checkpoint

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/writer"
)

// longPages makes a write long, and leaves the log too short for a reset.
const longPages = 86

// migrate applies a write that begins a checkpoint, a long one that outlasts this checkpoint, and a small one.
func (f *fixture) migrate() {
	f.write(small.begin, 0)
	f.write(longPages, time.Second)
	f.write(0, 0)
}

func (f *fixture) expectMovedByWriter(least, most int) {
	f.t.Helper()
	if f.movedByWriter < least || f.movedByWriter > most {
		f.t.Errorf("the writer has moved %d pages, want %d to %d", f.movedByWriter, least, most)
	}
}

// The next checkpoint moves a long write that is in a tail, and the log is reset then.
func TestLongWriteIsLeftToNextCheckpoint(t *testing.T) {
	withFixture(t, func(f *fixture) {
		for range 2 {
			f.migrate()
			time.Sleep(time.Second)
			f.write(0, 0)
		}
		f.expectMovedByWriter(0, 0)
		if f.resets != 2 {
			f.t.Errorf("the log was reset %d times in two migrations", f.resets)
		}
	})
}

// A tail that is too long to block reads is still moved by the writer, if its batch was no long write. A load of such
// batches would otherwise stay in the log.
func TestMediumWriteIsMoved(t *testing.T) {
	withFixture(t, func(f *fixture) {
		pages := small.longTail + 4
		f.write(small.begin, 0)
		f.write(pages, time.Second)
		f.write(0, 0)
		f.expectMovedByWriter(pages, pages+small.begin)
	})
}

// Two tails are not in a row if the log was emptied between them.
func TestLongWriteIsLeftAgain(t *testing.T) {
	for name, empty := range map[string]func(*fixture){
		"idle": func(f *fixture) {
			f.write(longPages, time.Second)
			f.rest(3)
		},
		"shrunk": func(f *fixture) {
			time.Sleep(time.Second)
			f.Shrink(f.w)
			f.write(0, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFixture(t, func(f *fixture) {
				f.migrate()
				empty(f)
				f.migrate()
				f.expectMovedByWriter(0, 0)
			})
		})
	}
}

// The writer moves the second tail with a long write, so that a load of such writes cannot grow the log without limit.
func TestSecondLongTailIsMoved(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.migrate()
		f.write(longPages, time.Second)
		f.write(0, 0)
		f.expectMovedByWriter(longPages, longPages+small.begin)
		if f.resets != 1 {
			f.t.Errorf("the log was reset %d times, want once", f.resets)
		}
	})
}

// A write that is known to be long finds the log reset.
func TestLongTailIsMovedBeforeLongWrite(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.write(small.begin, 0)
		f.write(longPages, time.Second)
		f.BeforeLongWrite(f.w)
		f.write(longPages, 0)
		if f.resets != 1 {
			f.t.Errorf("the log was reset %d times, want once", f.resets)
		}
	})
}

// On a disk with little space the log is reset at once, because the next write may need its space.
func TestLongTailIsMovedOnFullDisk(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.free = 2 * longPages * writer.FrameBytes
		f.migrate()
		if f.resets != 1 {
			f.t.Errorf("the log was reset %d times, want once", f.resets)
		}
	})
}

// Small batches arrive four times as fast as the first step moves them. The writer moves each tail, although it is
// long.
func TestSteadyLoadKeepsLogShort(t *testing.T) {
	withFixture(t, func(f *fixture) {
		const pages = 16
		for range 100 {
			f.write(pages, pages*pageTime/4)
			if f.IsIdle() {
				f.t.Fatal("the database counts as idle")
			}
		}
		if most := 8 * small.begin; f.longestLog > most {
			f.t.Errorf("the log had %d frames, want at most %d", f.longestLog, most)
		}
	})
}
