package admin

import "testing"

// caller.control relies on these rules, which no type enforces.
func TestVerbsAreWellFormed(t *testing.T) {
	for name, v := range Verbs {
		for rule, holds := range map[string]bool{
			"it needs a role":                       v.Role != 0,
			"it has one implementation":             (v.run == nil) != (v.stream == nil),
			"some number of arguments is right":     v.Minimum <= v.maximum,
			"a stream is not relayed to the leader": v.stream == nil || !v.leader,
			"only a relayed verb is repeated":       v.leader || !v.repeats,
		} {
			if !holds {
				t.Errorf("%s violates the rule: %s", name, rule)
			}
		}
	}
}
