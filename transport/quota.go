package transport

import (
	"fmt"
)

// SessionPool divides a number of places for sessions among users. database is the one to which a user is bound, or empty.
type SessionPool interface {
	// Take gives a user a place until Free. If there is none, holders says who has them.
	Take(user, database string) (holders string, ok bool)
	Free(user, database string)
}

// firstCome is a SessionPool without shares. The quota serializes its calls.
type firstCome struct{ free int }

func (p *firstCome) Take(string, string) (holders string, ok bool) {
	if ok = p.free > 0; ok {
		p.free--
	}
	return "all are in use", ok
}

func (p *firstCome) Free(string, string) { p.free++ }

// sessionUser is a user, and the database to which it is bound.
type sessionUser struct{ name, database string }

// quota limits the number of sessions, in total and for each user.
type quota struct {
	places
	// pool contains the places for all users. Administrators have admins further ones. each is the maximum for one user.
	pool         SessionPool
	each, admins int

	// The following fields are guarded by places.mu.
	by       map[sessionUser]int // number of places by user
	reserved int                 // places of administrators outside of pool
}

// place is the place of one session.
type place struct {
	user       sessionUser
	isReserved bool
}

// newQuota returns the quota of some limits. newPool may be nil.
func newQuota(total, each, admins int, newPool func(size int) SessionPool) *quota {
	admins = min(admins, total)
	var pool SessionPool = &firstCome{total - admins}
	if newPool != nil {
		pool = newPool(total - admins)
	}
	return &quota{pool: pool, each: each, admins: admins, by: make(map[sessionUser]int)}
}

// acquire takes a place for a user. The error contains the limit that was reached and what to do.
func (q *quota) acquire(user sessionUser, admin bool) (place, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	const advice = "close some, or use another node"
	if q.by[user] >= q.each {
		return place{}, fmt.Errorf("%s has %d sessions with this node, the most for one user (limit user_sessions): %s", user.name, q.each, advice)
	}
	holders, isTaken := q.pool.Take(user.name, user.database)
	isFull := !isTaken
	switch {
	case isFull && q.reserved >= q.admins:
		return place{}, fmt.Errorf("clients have %d sessions with this node, the most that it takes (limit sessions): %s; %s", q.used, holders, advice)
	case isFull && !admin:
		return place{}, fmt.Errorf("clients have %d sessions with this node, and the other %d are for administrators (limit admin_sessions): %s; %s",
			q.used, q.admins-q.reserved, holders, advice)
	case isFull:
		q.reserved++
	}
	q.used++
	q.by[user]++
	return place{user, isFull}, nil
}

// release releases a place.
func (q *quota) release(p place) {
	q.mu.Lock()
	if q.by[p.user]--; q.by[p.user] == 0 {
		delete(q.by, p.user)
	}
	if p.isReserved {
		q.reserved--
	} else {
		q.pool.Free(p.user.name, p.user.database)
	}
	q.mu.Unlock()
	q.places.release()
}
