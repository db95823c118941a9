package changes

import (
	"errors"
	"os"
)

// errReleased is the error of a batch whose frames were removed. No Undo brings them back.
var errReleased = errors.New("the disk had no space for the changes")

// Size returns the bytes of all files, including the frames that are not readable yet.
func (l *Log) Size() int64 {
	l.recording.Lock()
	defer l.recording.Unlock()
	return l.size()
}

func (l *Log) size() int64 {
	if l.newest() == nil {
		return 0
	}
	return l.Status().Bytes + max(0, l.written-l.newest().size)
}

// ReleaseOldest removes the oldest changes because their space is needed, and returns how many bytes that has freed.
// Those of the current batch are the last ones. A reader that has not received them gets a GoneError.
func (l *Log) ReleaseOldest() (freed int64) {
	l.recording.Lock()
	defer l.recording.Unlock()
	before := l.size()
	if before == 0 {
		return 0
	}
	if len(l.files) == 1 && l.hasPublished {
		l.vacateNewest()
	}
	for l.size() > 0 && (len(l.files) > 1 || !l.hasPublished) {
		hadChanges := l.files[0].size > 0
		l.removeFirst(1)
		if hadChanges {
			break
		}
	}
	freed = before - l.size()
	if freed > 0 {
		l.config.Logger.Warn("deleted the oldest recorded changes, because the disk is full", "bytes", freed)
	}
	return freed
}

// vacateNewest lets the log continue in an empty file. Without any file, readers would be told that it is off.
func (l *Log) vacateNewest() {
	newest := l.newest()
	if l.end > newest.size {
		l.failed, l.last, l.done, l.end = errReleased, l.published, newest.size, newest.size
	}
	if err := l.config.guarded(func() error { return os.Truncate(newest.path, l.end) }); err != nil {
		l.config.Logger.Warn("removing unpublished changes", "err", err)
		return
	}
	l.written = 0
	if newest.size > 0 {
		l.begin()
	}
}
