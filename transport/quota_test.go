package transport

import (
	"strings"
	"testing"
)

// One user cannot use all sessions of a node, and the last ones are reserved for administrators.
func TestPlacesOfUsers(t *testing.T) {
	limits := Limits{}.withDefaults()
	const total, admins = 10_000, 16
	q := newQuota(limits.Sessions, limits.UserSessions, limits.AdminSessions, nil)
	var taken []place
	take := func(user string, admin bool, count int) {
		t.Helper()
		for range count {
			p, err := q.acquire(sessionUser{name: user}, admin)
			if err != nil {
				t.Fatalf("%s is refused after %d: %v", user, q.used, err)
			}
			taken = append(taken, p)
		}
	}
	refuses := func(user string, admin bool, why string) {
		t.Helper()
		_, err := q.acquire(sessionUser{name: user}, admin)
		if err == nil || !strings.Contains(err.Error(), why) || !strings.Contains(err.Error(), "close some, or use another node") {
			t.Errorf("%s gets one more, or reads %v, want %q", user, err, why)
		}
	}
	take("shop", false, total/2)
	refuses("shop", false, "(limit user_sessions)")
	take("blog", false, total/2-admins)
	refuses("late", false, "(limit admin_sessions)")
	take("ann", true, admins)
	refuses("ann", true, "(limit sessions)")
	q.release(taken[len(taken)-1])
	taken = taken[:len(taken)-1]
	refuses("late", false, "the other 1 are for administrators")
	take("bob", true, 1)
	for _, p := range taken {
		q.release(p)
	}
	if q.taken() != 0 || len(q.by) != 0 || q.pool.(*firstCome).free != total-admins || q.reserved != 0 {
		t.Errorf("%d places of %d users are left", q.taken(), len(q.by))
	}
}
