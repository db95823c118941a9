package store

import "testing"

func TestNextPath(t *testing.T) {
	for name, test := range map[string]struct {
		known evidence
		want  path
	}{
		"small":             {evidence{}, ordinary},
		"long commit":       {evidence{isLong: true}, rehearsed},
		"heavy script":      {evidence{isSuspect: true}, trial},
		"brief trial":       {evidence{isSuspect: true, isMeasured: true}, budgeted},
		"long trial":        {evidence{isSuspect: true, isLong: true}, rehearsed},
		"beyond its budget": {evidence{isSuspect: true, isMeasured: true, isLong: true}, rehearsed},
	} {
		if got := test.known.next(); got != test.want {
			t.Errorf("%s: got the path %d, want %d", name, got, test.want)
		}
	}
}
