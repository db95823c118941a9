package sqlite

import "modernc.org/libc"

// getMethod is the signature of Pager.xGet, through which SQLite fetches pages, also cached ones.
type getMethod = func(tls *libc.TLS, pager uintptr, page uint32, out uintptr, flags int32) int32

// getHook replaces that method for some time. Hooks can be nested.
type getHook struct {
	get getMethod
	// baseGet is the method that get has replaced, or 0.
	baseGet uintptr
}

func (h *getHook) install(c *Conn) {
	p, _ := c.pager()
	h.baseGet, p.FxGet = p.FxGet, pointer(h.get)
}

func (h *getHook) remove(c *Conn) {
	if p, _ := c.pager(); p.FxGet == pointer(h.get) { // SQLite replaces it after an error of the disk
		p.FxGet = h.baseGet
	}
	h.baseGet = 0
}
