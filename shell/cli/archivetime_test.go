package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// A time needs a zone unless the user's clock shows UTC.
func TestParseMoment(t *testing.T) {
	now, berlin := time.Date(2026, 12, 18, 0, 0, 0, 0, time.UTC), time.FixedZone("CET", 3600)
	for _, test := range []struct {
		text string
		zone *time.Location
		want string // in the time as UTC, or in the error
	}{
		{"2026-12-17 14:02", time.UTC, "14:02:00 +0000"},
		{"2026-12-17T14:02:03.5", time.UTC, "14:02:03.5 +0000"},
		{"2026-12-17 14:02", berlin, `14:02Z" for UTC, which archive list shows, or "2026-12-17 14:02+01:00"`},
		{"2026-12-17 14:02Z", berlin, "14:02:00 +0000"},
		{"2026-12-17 14:02:03+01:00", berlin, "13:02:03 +0000"},
		{"2026-12-17T14:02:03.5Z", berlin, "14:02:03.5 +0000"},
		{"5m", berlin, "23:55:00 +0000"},
		{"2026-12-19 00:00Z", berlin, "in the future"},
		{"yesterday", berlin, "is not a time"},
	} {
		moment, err := parseMoment(test.text, now.In(test.zone))
		got := moment.UTC().String()
		if err != nil {
			got = fmt.Sprint(err)
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%s in %v: got %s, want %s", test.text, test.zone, got, test.want)
		}
	}
}
