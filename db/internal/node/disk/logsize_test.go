package disk

import "testing"

func TestLogSizes(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	least := LogSizes{Keep: 64 * mib, Limit: gib}
	defaults := LogPolicy{Least: least, Most: LogSizes{Keep: 16 * gib, Limit: 16 * gib}}
	fixed := LogPolicy{Least: least, Most: least}
	for _, c := range []struct {
		name   string
		policy LogPolicy
		facts  LogFacts
		want   LogSizes
	}{
		{"all present", defaults, LogFacts{Data: 5 * gib}, least},
		{"a snapshot of little data is faster", defaults,
			LogFacts{Data: mib, IsMemberAway: true}, least},
		{"a member is away", defaults,
			LogFacts{Data: 2 * gib, IsMemberAway: true}, LogSizes{8 * gib, gib}},
		{"the limit follows the data", defaults,
			LogFacts{Data: 100 * gib}, LogSizes{64 * mib, 10 * gib}},
		{"the most that the node can afford", defaults,
			LogFacts{Data: 900 * gib, IsMemberAway: true}, LogSizes{16 * gib, 16 * gib}},
		{"the space is needed", defaults, LogFacts{Data: 100 * gib, IsYielding: true, IsMemberAway: true}, least},
		{"a repair", fixed, LogFacts{Data: mib, IsRepairing: true}, LogSizes{gib, gib}},
		{"a repair without space", defaults, LogFacts{IsYielding: true, IsRepairing: true}, least},
		{"a peer catches up", defaults, LogFacts{IsPeerCatchingUp: true, Room: 100 * gib}, LogSizes{64 * mib, 16 * gib}},
		{"it gets half of the space", defaults,
			LogFacts{IsPeerCatchingUp: true, Room: 6 * gib}, LogSizes{64 * mib, 3 * gib}},
		{"little space lowers no limit", defaults,
			LogFacts{Data: 100 * gib, IsPeerCatchingUp: true, Room: -gib}, LogSizes{64 * mib, 10 * gib}},
		{"an absent member does not get that space", defaults,
			LogFacts{Data: 2 * gib, IsMemberAway: true, IsPeerCatchingUp: true, Room: 6 * gib}, LogSizes{gib, 3 * gib}},
		{"a write needs that space", defaults, LogFacts{IsYielding: true, IsPeerCatchingUp: true, Room: 6 * gib}, least},
		{"a flag limits a peer", fixed, LogFacts{IsPeerCatchingUp: true, Room: 100 * gib}, least},
		{"flags", fixed, LogFacts{Data: 100 * gib, IsMemberAway: true}, least},
	} {
		if got := c.policy.Sizes(c.facts); got != c.want {
			t.Errorf("%s: %+v, want %+v", c.name, got, c.want)
		}
	}
}
