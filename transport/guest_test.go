package transport

import (
	"strings"
	"testing"
)

// One user cannot use all sessions of a node, and the last ones are reserved for administrators.
func TestPlacesOfUsers(t *testing.T) {
	limits := Limits{}.withDefaults()
	const admins = 16
	q := newQuota(limits.Sessions, limits.UserSessions, limits.AdminSessions)
	take := func(user string, admin bool, count int) {
		t.Helper()
		for range count {
			if err := q.acquire(user, admin); err != nil {
				t.Fatalf("%s is refused after %d: %v", user, q.used, err)
			}
		}
	}
	refuses := func(user string, admin bool, why string) {
		t.Helper()
		err := q.acquire(user, admin)
		if err == nil || !strings.Contains(err.Error(), why) || !strings.Contains(err.Error(), "close some, or use another node") {
			t.Errorf("%s gets one more, or reads %v, want %q", user, err, why)
		}
	}
	take("shop", false, q.total/2)
	refuses("shop", false, "(limit user_sessions)")
	take("blog", false, q.total-q.total/2-admins)
	refuses("wiki", false, "(limit admin_sessions)")
	take("ann", true, 1)
	q.release("ann")
	refuses("wiki", false, "(limit admin_sessions)")
	take("ann", true, admins)
	refuses("ann", true, "(limit sessions)")
	q.release("shop")
	refuses("shop", false, "administrators")
	take("bob", true, 1)
	for user, count := range map[string]int{"shop": q.total/2 - 1, "blog": q.total - q.total/2 - admins, "ann": admins, "bob": 1} {
		for range count {
			q.release(user)
		}
	}
	if q.taken() != 0 || len(q.by) != 0 {
		t.Errorf("%d places of %d users are left", q.taken(), len(q.by))
	}
}
