package sqlite

import (
	"math"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// A preservingFile is the database file of a connection that can write. It lets each Frozen of the file save the pages
// that are about to change. Every such connection needs it, because the last one makes a checkpoint when it is closed.
type preservingFile struct {
	layer
	identity *fileID
	// frozen contains those of the file after so many changes of frozenFiles.
	frozen  []*Frozen
	changes uint64
}

// preserveFile replaces the methods of a file that was just opened, and returns the result of xOpen.
func (v *vfs) preserveFile(tls *libc.TLS, name, file uintptr) int32 {
	identity, err := identify(goString(name))
	if err != nil { // it was removed meanwhile
		abortOpen(tls, file)
		return lib.SQLITE_CANTOPEN
	}
	p := &preservingFile{identity: identity}
	m := p.install(tls, file)
	if m == nil {
		return abortOpen(tls, file)
	}
	m.FxWrite = keepMethod(&p.layer, transferMethod(p.write))
	m.FxTruncate = keepMethod(&p.layer, truncateMethod(p.truncate))
	if v.identity == nil { // the first file that a connection opens is its database
		v.identity = identity
	}
	return lib.SQLITE_OK
}

func (p *preservingFile) write(tls *libc.TLS, file, buffer uintptr, n int32, offset int64) int32 {
	p.preserve(tls, file, offset, offset+int64(n))
	return function[transferMethod](p.base.FxWrite)(tls, file, buffer, n, offset)
}

func (p *preservingFile) truncate(tls *libc.TLS, file uintptr, size int64) int32 {
	p.preserve(tls, file, size, math.MaxInt64)
	return function[truncateMethod](p.base.FxTruncate)(tls, file, size)
}

func (p *preservingFile) preserve(tls *libc.TLS, file uintptr, from, to int64) {
	if p.changes != frozenFiles.changes.Load() {
		p.frozen, p.changes = frozenFiles.of(p.identity)
	}
	for _, f := range p.frozen {
		f.preserve(from, to, func(page []byte, offset int64) error {
			return readFile(tls, p.base, file, page, offset, int64(len(page)))
		})
	}
}
