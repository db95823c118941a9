package transport

import (
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/internal/share"
)

// quota limits the number of sessions, in total and for each user.
type quota struct {
	places
	// pool contains the places for all users. Administrators have admins further ones. each is the maximum for one user.
	pool         *share.Pool
	each, admins int

	// The following fields are guarded by places.mu.
	by       map[share.User]int // number of places by user
	reserved int                // places of administrators outside of pool
}

// place is the place of one session.
type place struct {
	user       share.User
	isReserved bool
}

func newQuota(total, each, admins int) *quota {
	admins = min(admins, total)
	return &quota{pool: share.New(share.Sessions, int64(total-admins)), each: each, admins: admins, by: make(map[share.User]int)}
}

// acquire takes a place for a user. The error contains the limit that was reached and what to do.
func (q *quota) acquire(user share.User, admin bool) (place, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	const advice = "close some, or use another node"
	if q.by[user] >= q.each {
		return place{}, fmt.Errorf("%s has %d sessions with this node, the most for one user (limit user_sessions): %s", user.Name(), q.each, advice)
	}
	full, isFull := errors.AsType[*share.Error](q.pool.Take(user, 1))
	switch {
	case isFull && q.reserved >= q.admins:
		return place{}, fmt.Errorf("clients have %d sessions with this node, the most that it takes (limit sessions): %s; %s", q.used, full.Holders, advice)
	case isFull && !admin:
		return place{}, fmt.Errorf("clients have %d sessions with this node, and the other %d are for administrators (limit admin_sessions): %s; %s",
			q.used, q.admins-q.reserved, full.Holders, advice)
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
		q.pool.Free(p.user, 1)
	}
	q.mu.Unlock()
	q.places.release()
}
