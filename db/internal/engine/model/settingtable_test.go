package model

import (
	"slices"
	"strings"
	"testing"
)

// firstSettings are those that every release knows. This list never grows.
const firstSettings = `changes.keep cluster.learner_role cluster.replace_after cluster.target_voters cluster.upgrade
sql.foreign_keys sql.light_bytes sql.light_rows sql.light_steps sql.max_bytes sql.max_parameters sql.max_rows
sql.max_statement_bytes sql.max_steps sql.max_value_bytes sql.recursive_triggers`

// A node of the previous release refuses an entry with a setting that it does not know. So without a new execution
// version, `rsqld set` would make the nodes of a mixed cluster diverge.
func TestNewSettingHasVersion(t *testing.T) {
	var without []string
	for _, s := range new(Settings).table() {
		if s.since == 0 {
			without = append(without, s.name)
		}
	}
	slices.Sort(without)
	if want := strings.Fields(firstSettings); !slices.Equal(without, want) {
		t.Errorf("a new setting needs the rule of a new execution version in since: those without are\n%v, want\n%v",
			without, want)
	}
}
