package store

import "testing"

func TestNextPath(t *testing.T) {
	for name, test := range map[string]struct {
		known           evidence
		before5, since5 path
	}{
		"small":             {evidence{}, ordinary, ordinary},
		"long commit":       {evidence{isLong: true}, ordinary, rehearsed},
		"heavy script":      {evidence{isSuspect: true}, trial, trial},
		"brief trial":       {evidence{isSuspect: true, isMeasured: true}, budgeted, budgeted},
		"long trial":        {evidence{isSuspect: true, isLong: true}, trial, rehearsed},
		"beyond its budget": {evidence{isSuspect: true, isMeasured: true, isLong: true}, retried, rehearsed},
	} {
		before5 := test.known.next()
		test.known.rehearses = true
		if since5 := test.known.next(); before5 != test.before5 || since5 != test.since5 {
			t.Errorf("%s: got the paths %d and %d", name, before5, since5)
		}
	}
}
