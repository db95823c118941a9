package sqlite

import (
	"encoding/binary"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// A walFile is the open write-ahead log (WAL) of a writer. SQLite writes each frame of a transaction with two calls: a
// header of 24 bytes, and the page. Most of the cost of a small commit is in the system calls. A walFile buffers frames
// and writes those of a commit with one call.
//
// The bytes of the file are the same; only the number of writes differs:
//
//   - Only frames at the end of the log are buffered. Other writes (the log's header, a page that is written twice in
//     one transaction, the checksums after that) go directly to the file, after the buffer was written.
//   - The page of a frame with the commit mark causes the buffer to be written in the same call. Therefore the buffer
//     never contains a part of a committed transaction: no other connection reads these frames, and losing them in a
//     crash has no effect.
//   - Every other operation on the file writes the buffer first and returns its error.
//
// The format of the log is described at https://sqlite.org/fileformat2.html#walformat.
type walFile struct {
	layer
	file uintptr // the sqlite3_file

	// buffer is C memory of walBufferSize bytes. Its first n bytes belong at offset start of the file.
	buffer uintptr
	start  int64
	n      int
	// inFrame reports that the buffer ends with a frame header, so that its page must follow. committing reports that
	// this header has the commit mark.
	inFrame, committing bool
	// end is the offset of the end of the log, or -1 before this connection has written to it. In the current
	// generation of the log, this connection has written nothing at or after end. It never decreases within a
	// generation, so that a frame that is written again is not mistaken for a new one.
	end int64
}

const (
	walHeaderSize   = 32
	frameHeaderSize = 24
	walBufferSize   = 16 * (frameHeaderSize + PageSize) // a longer transaction needs more than one write
)

// holdFrames replaces the methods of a file that was just opened. If there is no memory, the file is not buffered.
func holdFrames(tls *libc.TLS, file uintptr) {
	w := &walFile{file: file, end: -1}
	if w.buffer = alloc(tls, walBufferSize); w.buffer == 0 {
		return
	}
	m := w.install(tls, file)
	if m == nil {
		release(tls, w.buffer)
		return
	}
	m.FxClose = keepMethod(&w.layer, closeMethod(w.close))
	m.FxRead = keepMethod(&w.layer, transferMethod(w.read))
	m.FxWrite = keepMethod(&w.layer, transferMethod(w.write))
	m.FxTruncate = keepMethod(&w.layer, truncateMethod(w.truncate))
	m.FxSync = keepMethod(&w.layer, syncMethod(w.sync))
	m.FxFileSize = keepMethod(&w.layer, sizeMethod(w.size))
	m.FxFileControl = keepMethod(&w.layer, controlMethod(w.control))
}

// flush writes the buffer. The buffer is empty afterwards, also after an error.
func (w *walFile) flush(tls *libc.TLS) int32 {
	w.inFrame = false
	if w.n == 0 {
		return lib.SQLITE_OK
	}
	n := int32(w.n)
	w.n = 0
	return function[transferMethod](w.base.FxWrite)(tls, w.file, w.buffer, n, w.start)
}

// write is xWrite.
func (w *walFile) write(tls *libc.TLS, _, buffer uintptr, n int32, offset int64) int32 {
	follows := w.n > 0 && offset == w.start+int64(w.n)
	switch {
	case n == walHeaderSize && offset == 0:
		w.end = 0 // a new generation of the log begins
	case follows && w.inFrame && w.n+int(n) <= walBufferSize:
		w.bufferBytes(buffer, n, offset)
		w.inFrame = false
		if w.committing {
			return w.flush(tls)
		}
		return lib.SQLITE_OK
	case n == frameHeaderSize && offset == w.end:
		if !follows || w.n+frameHeaderSize+PageSize > walBufferSize {
			if rc := w.flush(tls); rc != lib.SQLITE_OK {
				return rc
			}
		}
		w.bufferBytes(buffer, n, offset)
		w.inFrame = true
		w.committing = binary.BigEndian.Uint32(view(buffer+4, 4)) != 0
		return lib.SQLITE_OK
	}
	if rc := w.flush(tls); rc != lib.SQLITE_OK {
		return rc
	}
	w.end = max(w.end, offset+int64(n))
	return function[transferMethod](w.base.FxWrite)(tls, w.file, buffer, n, offset)
}

// bufferBytes appends n bytes to the buffer.
func (w *walFile) bufferBytes(buffer uintptr, n int32, offset int64) {
	if w.n == 0 {
		w.start = offset
	}
	copy(view(w.buffer+uintptr(w.n), int(n)), view(buffer, int(n)))
	w.n += int(n)
	w.end = max(w.end, offset+int64(n))
}

// close is xClose. It discards the buffer, which belongs to a transaction that was not committed.
func (w *walFile) close(tls *libc.TLS, file uintptr) int32 {
	release(tls, w.buffer)
	return w.layer.close(tls, file)
}

func (w *walFile) read(tls *libc.TLS, file, buffer uintptr, n int32, offset int64) int32 {
	if rc := w.flush(tls); rc != lib.SQLITE_OK {
		return rc
	}
	return function[transferMethod](w.base.FxRead)(tls, file, buffer, n, offset)
}

func (w *walFile) truncate(tls *libc.TLS, file uintptr, size int64) int32 {
	if rc := w.flush(tls); rc != lib.SQLITE_OK {
		return rc
	}
	return function[truncateMethod](w.base.FxTruncate)(tls, file, size)
}

func (w *walFile) sync(tls *libc.TLS, file uintptr, flags int32) int32 {
	if rc := w.flush(tls); rc != lib.SQLITE_OK {
		return rc
	}
	return function[syncMethod](w.base.FxSync)(tls, file, flags)
}

func (w *walFile) size(tls *libc.TLS, file, size uintptr) int32 {
	if rc := w.flush(tls); rc != lib.SQLITE_OK {
		return rc
	}
	return function[sizeMethod](w.base.FxFileSize)(tls, file, size)
}

func (w *walFile) control(tls *libc.TLS, file uintptr, op int32, arg uintptr) int32 {
	if rc := w.flush(tls); rc != lib.SQLITE_OK {
		return rc
	}
	return function[controlMethod](w.base.FxFileControl)(tls, file, op, arg)
}
