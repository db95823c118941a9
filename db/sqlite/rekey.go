package sqlite

import (
	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// rekeyPage is xRekey of the page cache. A split exchanges the numbers of two pages by way of the number of the
// lock-byte page, which no page keeps. The cache would remember it as its largest one. At the end of the transaction it
// would then visit all its pages, in search of those beyond the end of the file.
func (l *Library) rekeyPage(tls *libc.TLS, cache, page uintptr, from, to uint32) {
	if !l.isExtended() { // its table does not describe the cache
		l.hooks.RekeyPage(tls, cache, page, from, to)
		return
	}
	const lockByte = 1 << 30
	c := at[lib.TPCache1](cache)
	largest := c.FiMaxKey
	l.hooks.RekeyPage(tls, cache, page, from, to)
	if to == lockByte/uint32(c.FszPage)+1 {
		c.FiMaxKey = largest
	}
}
