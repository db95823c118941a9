package hrana

import (
	"bufio"
	"io"
	"net/http"
	"regexp"
)

// Writers that wait for the lock keep the memory of their requests. The server must therefore recognize a request of
// the lock's holder, even before it has memory for the body. Clients send the stream token first, which permits that.

// tokenPeek is the number of bytes at the beginning of a body in which HoldsLock finds a stream token.
const tokenPeek = 512

var tokenField = regexp.MustCompile(`"baton"\s*:\s*"([\w-]+)"`)

// HoldsLock reports whether a request continues a transaction for which other writers may wait. It replaces r.Body by
// one with the same content.
func (d drainer) HoldsLock(r *http.Request) bool {
	body := bufio.NewReaderSize(r.Body, tokenPeek)
	r.Body = struct {
		io.Reader
		io.Closer
	}{body, r.Body}
	head, _ := body.Peek(tokenPeek) // a body that ends or fails here is small, and the handler reports its error
	field := tokenField.FindSubmatch(head)
	return field != nil && d.streams.holdsLock(string(field[1]))
}

// holdsLock reports whether the stream of a token may have the lock. If the stream is at another node, any transaction
// counts.
func (l *streams) holdsLock(token string) bool {
	b, signed, _ := l.signer.decode(token)
	if !b.inTransaction() || b.node != l.node {
		return b.inTransaction()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.open[b.stream]
	return signed && s != nil && s.holdsLock.Load()
}
