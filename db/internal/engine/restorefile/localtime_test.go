package restorefile

import (
	"strings"
	"testing"
)

func TestLocalTimeIsNamed(t *testing.T) {
	for definition, uses := range map[string]bool{
		"create table t(a default (datetime('now', 'localtime')))":                true,
		`create table t(a default (DATETIME ("now", /* zone */ "LocalTime")))`:    true,
		"create view t as select strftime('%H', coalesce(a, b), '+1 day', 'utc')": true,
		"create table t(zone default 'UTC' check (zone in ('CET', 'UTC')))":       false,
		"create table t(localtime, utc default (date('now')), b default 'utc')":   false,
		"create view t as select date(coalesce(a, 'utc')) -- date(a, 'utc')":      false,
	} {
		var r Restorable
		r.warnLocalTime([]schemaRow{{kind: "table", name: "t", sql: definition}})
		if named := strings.Contains(strings.Join(r.Warnings, ""), `table "t"`); named != uses {
			t.Errorf("%s: %q", definition, r.Warnings)
		}
	}
}
