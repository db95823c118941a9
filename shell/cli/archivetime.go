package cli

import (
	"time"

	"github.com/rsqld/rsqld/db/control"
)

// momentLayouts are the forms of --time without their zone. A fraction may follow the seconds.
var momentLayouts = []string{"2006-01-02T15:04:05", time.DateTime, "2006-01-02 15:04"}

// parseMoment returns the time that the value of --time selects. now is in the zone of the user.
func parseMoment(text string, now time.Time) (time.Time, error) {
	if ago, err := control.ParseLifetime(text); err == nil && ago != control.Never {
		return now.Add(-ago).UTC(), nil
	}
	moment, err := parseDate(text, now.Location())
	if err == nil && moment.After(now) {
		return moment, usageError("--time %s is in the future: without it, the newest state is restored",
			moment.Format(time.RFC3339))
	}
	return moment, err
}

// parseDate refuses a time without a zone unless it means the same locally and in UTC. The user may have read it on a
// clock or in the output of rsqld, and the wrong choice restores a state that is hours off.
func parseDate(text string, zone *time.Location) (time.Time, error) {
	const offset = "Z07:00"
	for _, layout := range momentLayouts {
		if moment, err := time.Parse(layout+offset, text); err == nil {
			return moment, nil
		}
		local, err := time.ParseInLocation(layout, text, zone)
		if err != nil {
			continue
		}
		if _, seconds := local.Zone(); seconds != 0 {
			return time.Time{}, usageError("--time %q has no zone: write %q for UTC, which archive list shows, "+
				"or %q for the local time", text, text+"Z", text+local.Format(offset))
		}
		return local.UTC(), nil
	}
	return time.Time{}, usageError("--time %q is not a time such as 2026-12-17T14:02:00Z or "+
		`"2026-12-17 15:02+01:00", or a time ago such as 5m, 2h or 3d`, text)
}
