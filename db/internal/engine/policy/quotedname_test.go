package policy

import (
	"strings"
	"testing"
)

// Nothing but quotes changes in a statement.
func FuzzInsertSelect(f *testing.F) {
	f.Add(`insert into a.t as x("a", b, "c""") select "a", s.*, cast("c""" as text) from s union select "a" from u`)
	f.Add(`with s as (select 1) replace into t(a) select distinct ("a") from s`)
	unquoted := strings.NewReplacer(`"`, "", "`", "")
	f.Fuzz(func(t *testing.T, statement string) {
		strict := parseInsertSelect(statement).withBackquotes(statement)
		if unquoted.Replace(strict) != unquoted.Replace(statement) {
			t.Errorf("%s became %s", statement, strict)
		}
	})
}
