package model

import (
	"maps"
	"slices"
	"testing"
)

func TestSettingsInBytes(t *testing.T) {
	got, err := SettingsInBytes(map[string]string{
		"sql.max_rows": "off", "sql.max_steps": "off", "sql.max_bytes": "off",
		"sql.max_value_bytes": "2MiB", "sql.foreign_keys": "off",
		"changes.keep": "7d", "cluster.replace_after": "0d", "sql.reader_timeout": "7", "cluster.leaders": "7d",
	})
	want := map[string]string{
		"sql.max_rows": "", "sql.max_steps": "", "sql.max_bytes": "",
		"sql.max_value_bytes": "2097152", "sql.foreign_keys": "off",
		"changes.keep": "168h", "cluster.replace_after": "0d", "sql.reader_timeout": "7", "cluster.leaders": "7d",
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
	if _, err := SettingsInBytes(map[string]string{"sql.max_value_bytes": "off"}); err == nil {
		t.Error("a limit that always applies was turned off")
	}
}

// The entry that drops a database deletes its settings in this order, also on nodes of earlier releases.
func TestOrderOfDatabaseSettings(t *testing.T) {
	want := []string{"sql.foreign_keys.a", "sql.long_jobs.a", "sql.transactions.a", "sql.recursive_triggers.a",
		"sql.like_blobs.a", "sql.quoted_strings.a"}
	if got := SettingsOf("a"); !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}
