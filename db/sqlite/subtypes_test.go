package sqlite

import (
	"fmt"
	"strings"
	"testing"

	lib "modernc.org/sqlite/lib"
)

// hasWrongIndex reports whether SQLite's own check finds a wrong index after JSON functions have written the column a
// of the table t.
func hasWrongIndex(t *testing.T, c *Conn) bool {
	t.Helper()
	mustExec(t, c, "SAVEPOINT s")
	defer mustExec(t, c, "ROLLBACK TO s; RELEASE s")
	for _, value := range []string{"json('[1]')", "json('2')", "json_quote('$.a')", "json('{}')"} {
		_ = c.Exec("INSERT INTO t(a) VALUES (" + value + ")") // not each value suits each index
	}
	result, err := c.queryText("SELECT group_concat(integrity_check) FROM pragma_integrity_check")
	return err != nil || result != "ok"
}

// IndexedSubtype finds exactly the indexes that SQLite lets disagree with their tables.
func TestIndexedSubtype(t *testing.T) {
	const plain = "t(a, b); CREATE INDEX i ON t"
	for schema, want := range map[string]bool{
		plain + "(json_array(a))":                                            true,
		plain + "(b, length(\"JSON_ARRAY\"(1, a)) DESC)":                     true,
		plain + "(json_array(+a COLLATE nocase))":                            true,
		plain + "(json_array(CAST(a AS text)))":                              true,
		plain + "(json_array(CASE WHEN b THEN 1 ELSE a END))":                true,
		plain + "(json_array(CASE 1 WHEN 1 THEN a END))":                     true,
		plain + "(1 + (json_quote(a) IN ('[1]', 2)))":                        true,
		plain + "(b) WHERE json_quote(a) BETWEEN '\"' AND '#'":               true,
		"t(a, v AS (json_object('k', a))); CREATE INDEX i ON t(v)":           true,
		"t(a, v AS (w), w AS (a)); CREATE INDEX i ON t(json_quote(v))":       true,
		"t(a, s AS (json(a)) STORED); CREATE INDEX i ON t(json_quote(s))":    true,
		"t(a, v AS (json_array(a)) UNIQUE)":                                  true,
		"t(a int); CREATE INDEX i ON t(json_array(a))":                       true,
		"t(a any) STRICT; CREATE INDEX i ON t(json_array(a))":                true,
		"temp.t(a); CREATE INDEX i ON t(json_array(a))":                      true,
		"t(a PRIMARY KEY) WITHOUT ROWID; CREATE INDEX i ON t(json_array(a))": true,

		plain + "(a)": false,
		plain + "(json_array(json(a), a || '', a + 0, -a, a ->> '$', a -> '$', a IS NULL))": false,
		plain + "(json_array(CASE a WHEN a THEN 1 END))":                                    false,
		plain + "(json_set(a, '$.k', 1), json_object(a, 1), a ->> 'k')":                     false,
		"t(a, v AS (json(a))); CREATE INDEX i ON t(json_array(v))":                          false,
		"t(a, v AS (json_array(a))); CREATE INDEX i ON t(a)":                                false,
		"t(a, s AS (json_array(a)) STORED); CREATE INDEX i ON t(s)":                         false,
		"t(a integer PRIMARY KEY); CREATE INDEX i ON t(json_array(a))":                      false,
		"t(a int, b real) STRICT; CREATE INDEX i ON t(json_array(a, b))":                    false,
	} {
		c := inMemory(t)
		mustExec(t, c, "CREATE TABLE "+schema)
		name := ask(t, c, "SELECT name FROM pragma_index_list('t') ORDER BY name")
		name, _, _ = strings.Cut(name, "\n")
		_, found := c.IndexedSubtype(strings.HasPrefix(schema, "temp"), name)
		if wrong := hasWrongIndex(t, c); found != want || wrong != want {
			t.Errorf("%s: found %t, wrong in SQLite %t", schema, found, wrong)
		}
	}
}

// No function that an index may call reads or returns the subtype of an argument unnoticed.
func TestSubtypesOfAllFunctions(t *testing.T) {
	c := mustOpen(t, ":memory:", Options{Create: true, BoundedText: true})
	names := ask(t, c, fmt.Sprintf(`SELECT group_concat(DISTINCT name) FROM pragma_function_list
		WHERE type = 's' AND flags & %d`, lib.SQLITE_DETERMINISTIC))
	sensitive := map[string]bool{}
	for name := range strings.SplitSeq(names, ",") {
		for _, arguments := range []string{
			"a", "a, 1", "a, ''", "a, 0.5", "1, a", "'k', a", "NULL, a", "'~', a", "'{}', a", "a, '$'", "a, '', ''", "1, a, 1",
			"0, 1, a", "a, '$.k', 1", "'{}', a, 1", "'{}', '$.k', a", "'{\"k\":1}', '$.k', a", "'[]', '$[0]', a",
		} {
			call := fmt.Sprintf("%q(%s)", name, arguments)
			// The subtype that the call returns for a text, or its result.
			expression := fmt.Sprintf("quote(%s) || subtype(%[1]s)", call)
			written, err := c.queryText("SELECT " + strings.ReplaceAll(strings.ReplaceAll(
				strings.ReplaceAll(expression, "(a", "(json('[1]')"), " a,", " json('[1]'),"), " a)", " json('[1]'))"))
			stored, storedErr := c.queryText("SELECT " + expression + " FROM (SELECT '[1]' AS a)")
			if err != nil || storedErr != nil || written == stored {
				continue
			}
			if arguments == "a" && (name == "min" || name == "max") { // aggregates
				continue
			}
			sensitive[name] = true
			mustExec(t, c, "CREATE TABLE t(a); CREATE INDEX i ON t(subtype("+call+"))")
			if _, found := c.IndexedSubtype(false, "i"); !found {
				t.Errorf("%s is %s for a written value and %s for a stored one", expression, written, stored)
			}
			mustExec(t, c, "DROP TABLE t")
		}
	}
	if len(sensitive) < 20 {
		t.Errorf("only these functions depend on a subtype: %v", sensitive)
	}
}
