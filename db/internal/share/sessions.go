package share

import "errors"

// SessionPool is the pool of the kind Sessions as a transport.SessionPool.
type SessionPool struct{ pool *Pool }

// ForSessions returns a pool for the transport.
func (p *Pool) ForSessions() SessionPool { return SessionPool{p} }

// Take gives a user a place until Free. If there is none, holders says who has them.
func (p SessionPool) Take(user, database string) (holders string, ok bool) {
	if full, isFull := errors.AsType[*Error](p.pool.Take(NewUser(user, database), 1)); isFull {
		return full.Holders, false
	}
	return "", true
}

// Free returns a place.
func (p SessionPool) Free(user, database string) { p.pool.Free(NewUser(user, database), 1) }
