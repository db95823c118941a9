package repl

import "testing"

func TestHintPrefersTablesOfStatement(t *testing.T) {
	c := &schema{columns: map[string][]string{"city": {"name"}, "person": {"name"}, "log": {"at"}}}
	for sql, want := range map[string]string{
		`select nme, 'city' from "Person"`: "person.name", "select nme from city": "city.name",
		"select nme from log": "city.name",
	} {
		if got := c.nearest("column", "nme", sql); got != want {
			t.Errorf("%s: the hint is %q, want %s", sql, got, want)
		}
	}
}
