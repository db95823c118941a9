package system

import "testing"

// A token that has expired does not prevent the retirement of its authority.
func TestExpiredTokenIsNotStale(t *testing.T) {
	users := &Users{byName: map[string]User{}, tokens: map[[32]byte]UserToken{{1}: {User: "shop", Expires: 10}}}
	if before, after := users.IssuedBefore(1, 9), users.IssuedBefore(1, 10); len(before) != 1 || len(after) != 0 {
		t.Errorf("before a token expires %v, after it %v", before, after)
	}
}
