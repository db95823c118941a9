package descriptors

import (
	"fmt"
	"sync"
)

// Kind is the purpose of a socket. Each kind has a reserve, so that the others cannot shut it out.
type Kind int

const (
	Session Kind = iota // of the driver or the shell
	Admin               // a session of an administrator
	HTTP                // of an HTTP client
	Forward             // to the HTTP server of another member
	kinds
)

// sockets counts the sockets that share a budget.
type sockets struct {
	mu   sync.Mutex
	open [kinds]int
}

// process is global, as the limit is.
var process sockets

// Take counts a socket of the process until the first call of free, or returns an error if there is no room for it.
func Take(kind Kind) (free func(), err error) { return process.take(kind, Divide(Limit())) }

// TakeSession counts the socket of a session of an administrator or another user.
func TakeSession(admin bool) (free func(), err error) {
	if admin {
		return Take(Admin)
	}
	return Take(Session)
}

func (s *sockets) take(kind Kind, b Budget) (free func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	claimed := 0
	for k := range kinds {
		claimed += max(s.open[k], b.reserve(k))
	}
	if s.open[kind] >= b.reserve(kind) && claimed >= b.Shared {
		return nil, fmt.Errorf("the node has %d connections for sessions and %d for HTTP, and permits no more "+
			"(limit connections): close some, use another node, or raise the node's limit for open files",
			s.open[Session]+s.open[Admin], s.open[HTTP]+s.open[Forward])
	}
	s.open[kind]++
	return sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.open[kind]--
	}), nil
}
