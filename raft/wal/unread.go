package wal

import (
	"errors"
	"fmt"
	"slices"
)

const (
	// unreadPage is the unit of unreadable data in bytes. It is the size of a physical sector and of a page of the
	// operating system.
	unreadPage = 4096
	// maxUnread limits the number of skipped pages per file, because reading a bad sector can take many seconds.
	maxUnread = 64
)

// errUnread is the cause of damage if the disk cannot read a page.
var errUnread = errors.New("the disk cannot read it")

// span identifies the bytes from … to-1 of a file.
type span struct{ from, to int64 }

// unread contains the unreadable pages of a file in ascending order.
type unread []span

// bytes returns the total size of the pages.
func (u unread) bytes() (n int64) {
	for _, s := range u {
		n += s.to - s.from
	}
	return n
}

// overlaps reports whether any of the bytes from … to-1 is unreadable.
func (u unread) overlaps(from, to int64) bool {
	return slices.ContainsFunc(u, func(s span) bool { return s.from < to && from < s.to })
}

// readSkipping reads len(b) bytes from the start of a file. It returns the unreadable pages, which are zero in b. A
// page is unreadable only if reading it alone fails, so a transient error of a larger read is not damage.
func readSkipping(file File, b []byte) (u unread, err error) {
	const smaller, largest = 16, unreadPage << 20 // largest is greater than maxFile
	size, step := int64(len(b)), int64(largest)
	for at := int64(0); at < size; {
		end := min(at+step, size)
		n, err := file.ReadAt(b[at:end], at)
		switch read := (at + int64(n)) / unreadPage * unreadPage; {
		case at+int64(n) == end:
			at, step = end, min(step*smaller, largest)
		case !unreadable(err):
			return nil, fmt.Errorf("%d of %d bytes: %w", at+int64(n), size, err)
		case read > at:
			at, step = read, unreadPage
		case step > unreadPage:
			step /= smaller
		case len(u) == maxUnread:
			return nil, fmt.Errorf("the disk cannot read %d pages of the file: replace the disk: %w", maxUnread, err)
		default:
			clear(b[at:end])
			u = append(u, span{at, end})
			at = end
		}
	}
	return u, nil
}

func unreadable(err error) bool {
	return slices.ContainsFunc(unreadErrors, func(code error) bool { return errors.Is(err, code) })
}

// mayHide reports whether an unreadable page may contain records after the last valid one of a segment that has no
// marker there. An empty position after that record proves nothing: a disk that fails in one page may have lost the
// content of another one.
func (s *segment) mayHide(limit int64) bool {
	if limit-s.end < 2*recordHeader {
		return false // no space for a record and its marker
	}
	return s.unread.overlaps(s.end, limit)
}

// overwrite writes the unreadable pages of a segment, so that the disk remaps them before records are written there. The
// header, which was readable before, is written again. The other pages contain no records and become zero.
func (s *segment) overwrite() error {
	for _, page := range s.unread {
		content := zeros[:page.to-page.from]
		if page.from < headerSize {
			header, err := s.encode()
			if err != nil {
				return err
			}
			content = header
		}
		if _, err := s.file.WriteAt(content, page.from); err != nil {
			return fmt.Errorf("overwriting an unreadable page of %s at %d: %w", s.name, page.from, err)
		}
	}
	return nil
}
