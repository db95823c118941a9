package transport

import "fmt"

// quota limits the number of sessions, in total and for each user.
type quota struct {
	places
	// total is the maximum number of places, and each is the maximum for one user. The last places, as many as admins,
	// are reserved for administrators.
	total, each, admins int
	by                  map[string]int // number of places by user, guarded by places.mu
}

func newQuota(total, each, admins int) *quota {
	return &quota{total: total, each: each, admins: admins, by: make(map[string]int)}
}

// acquire takes a place for a user. The error contains the limit that was reached and what to do.
func (q *quota) acquire(user string, admin bool) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	const advice = "close some, or use another node"
	switch {
	case q.by[user] >= q.each:
		return fmt.Errorf("%s has %d sessions with this node, the most for one user (limit user_sessions): %s", user, q.each, advice)
	case q.used >= q.total:
		return fmt.Errorf("clients have %d sessions with this node, the most that it takes (limit sessions): %s", q.total, advice)
	case !admin && q.used >= q.total-q.admins:
		return fmt.Errorf("clients have %d sessions with this node, and the other %d are for administrators (limit admin_sessions): %s", q.used, q.admins, advice)
	}
	q.used++
	q.by[user]++
	return nil
}

// release releases a place of a user.
func (q *quota) release(user string) {
	q.mu.Lock()
	if q.by[user]--; q.by[user] == 0 {
		delete(q.by, user)
	}
	q.mu.Unlock()
	q.places.release()
}
