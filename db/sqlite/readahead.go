package sqlite

import (
	"time"
	"unsafe"
)

// The sizes of direct reads in bytes. Their offsets and addresses are multiples of minWindow.
const minWindow, maxWindow = 4 << 10, 256 << 10

// readAhead serves reads of single pages from larger reads of a file, as far as that pays.
//
// SQLite walks one tree at a time, forwards or backwards. If the pages of many trees are interleaved, large reads would
// fetch the whole file for each tree. So they must be earned: each page that SQLite takes permits the reading of a page
// and a third. Requests cost time too, so a large window is free once it has saved enough of them. One of a few trees
// then gets windows of maxWindow, and a scattered one little more than its own pages.
//
// Windows are never renewed: the caller must ignore pages that change.
type readAhead struct {
	readAt func(b []byte, offset int64) (int, error)
	// recent and older are the large windows. There are two, because a walk goes to and fro at their edge. small takes
	// the other reads, such as the visit of a distant interior page.
	recent, older, small window
	// credit is the number of bytes that may be read.
	credit int64
	// largeReads and smallReads show what this volume charges for bytes, and what for requests.
	largeReads, smallReads readTimes
}

// readTimes sums the durations of some reads.
type readTimes struct {
	total time.Duration
	count int
}

// mean returns 0 before the first read.
func (t readTimes) mean() time.Duration { return t.total / time.Duration(max(t.count, 1)) }

// minBreakEven is more than a quarter, so that a walk reads the file at most three times. Others need bandwidth too.
const minBreakEven = maxWindow * 5 / 16

// minTimedReads is the number of small reads among which a short stall of the process hardly changes the mean.
const minTimedReads = 256

// maxCredit is what a walk may waste when its tree becomes scattered.
const maxCredit = 4 * maxWindow

// window is a part of a file. The capacity of its content is its size, of which start is a multiple.
type window struct {
	start   int64
	content []byte
	// taken is the number of bytes that it has served since the last small read. At breakEven, a large one is free.
	taken, breakEven int
}

func newWindow(size int) window {
	buffer := make([]byte, size+minWindow)
	return window{content: buffer[-uintptr(unsafe.Pointer(&buffer[0]))%minWindow:][:0:size]}
}

// reaches reports whether an offset is in the window, or within a margin around it.
func (w *window) reaches(offset, margin int64) bool {
	return w.start-margin <= offset && offset < w.start+int64(len(w.content))+margin
}

func newReadAhead(readAt func([]byte, int64) (int, error)) *readAhead {
	return &readAhead{
		readAt: readAt, credit: maxCredit,
		recent: newWindow(maxWindow), older: newWindow(maxWindow), small: newWindow(minWindow),
	}
}

// breakEven returns the part of a large window that takes a quarter longer in single pages than the whole does in one
// request. The margin covers the errors of the measurement. Until there is one, only a fully used window is free.
func (r *readAhead) breakEven() int {
	if r.smallReads.count < minTimedReads {
		return maxWindow
	}
	part := minWindow * 5 / 4 * r.largeReads.mean() / max(r.smallReads.mean(), 1)
	return int(min(max(part, minBreakEven), maxWindow))
}

// read fills a part of to with the bytes from an offset on. It returns 0 at the end of the file.
func (r *readAhead) read(to []byte, offset int64) (int, error) {
	w, err := r.windowAt(offset)
	if err != nil || !w.reaches(offset, 0) {
		return 0, err
	}
	n := copy(to, w.content[offset-w.start:])
	if w != &r.small && w.taken < w.breakEven && w.taken+n >= w.breakEven {
		r.credit += maxWindow
	}
	w.taken += n
	r.credit = min(r.credit+int64(n+n/3), maxCredit)
	return n, nil
}

func (r *readAhead) windowAt(offset int64) (*window, error) {
	for _, w := range []*window{&r.recent, &r.older, &r.small} {
		if w.reaches(offset, 0) {
			return w, nil
		}
	}
	if r.credit >= maxWindow && (r.recent.reaches(offset, maxWindow) || r.small.reaches(offset, maxWindow)) {
		r.recent, r.older = r.older, r.recent
		if r.load(&r.recent, offset, &r.largeReads) == nil { // a bad sector nearby may be unused
			return &r.recent, nil
		}
	}
	r.recent.taken, r.older.taken = 0, 0 // or many scattered trees would together pay for a window
	err := r.load(&r.small, offset, &r.smallReads)
	if r.smallReads.count == minTimedReads && r.breakEven() <= maxWindow/2 {
		r.credit = maxCredit // a single window that the walk enters in its middle would not pay for the next
	}
	return &r.small, err
}

// load moves a window to an offset, and adds the duration to times.
func (r *readAhead) load(w *window, offset int64, times *readTimes) error {
	size, begun := int64(cap(w.content)), time.Now()
	w.start, r.credit = offset-offset%size, max(r.credit-size, 0)
	n, err := r.readAt(w.content[:size], w.start)
	times.total, times.count = times.total+time.Since(begun), times.count+1
	w.content, w.taken, w.breakEven = w.content[:n], 0, r.breakEven()
	return err
}
