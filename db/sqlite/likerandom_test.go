package sqlite

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

// uniformOptions are those of the newest execution version for LIKE and GLOB.
var uniformOptions = Options{Create: true, BoundedText: true, LikeRanges: true, UniformLike: true}

// likeScript generates a database and statements. In their texts, {x} is an operand of LIKE or GLOB.
type likeScript struct {
	*rand.Rand
	hasBlobs bool
}

var likeOperand = regexp.MustCompile(`\{([^}]*)\}`)

func (g likeScript) pick(from ...string) string { return from[g.IntN(len(from))] }

func (g likeScript) value() string {
	text := "'" + g.pick("ab", "Ab", "b", "a_", "a%", "é") + g.pick("", "c", "d", "cd") + "'"
	switch n := g.IntN(20); {
	case n == 0:
		return "NULL"
	case n == 1 && g.hasBlobs:
		return "CAST(" + text + " AS BLOB)"
	}
	return text
}

func (g likeScript) tables() string {
	sql := `CREATE TABLE org(id INTEGER PRIMARY KEY, code TEXT, slug TEXT);
		INSERT INTO org VALUES (1, '1', 'a'), (2, '2', 'b'), (3, '3', 'c'), (4, NULL, 'd');
		CREATE TABLE item(id INTEGER PRIMARY KEY, org ` + g.pick("INT", "TEXT", "") + `, sku TEXT COLLATE NOCASE, path TEXT,
			kept AS ({sku} LIKE 'ab%') ` + g.pick("STORED", "VIRTUAL") + `, CHECK ({path} NOT GLOB 'z*'));
		CREATE VIEW found AS SELECT * FROM item WHERE {sku} LIKE 'a%';`
	for range 30 {
		sql += fmt.Sprintf("INSERT INTO item(org, sku, path) VALUES (%s, %s, %s);",
			g.pick("1", "2", "'2'", "5", "NULL"), g.value(), g.value())
	}
	return sql
}

func (g likeScript) indexes() (sql string) {
	for i := range 1 + g.IntN(3) {
		sql += fmt.Sprintf("CREATE INDEX i%d ON item%s;", i, g.pick("(sku)", "(org, sku)", "(org, sku)", "(org DESC, sku DESC)",
			"(path)", "(org, path)", "(sku) WHERE sku NOTNULL", "(org) WHERE {sku} LIKE 'ab%'",
			"(org) WHERE {sku} NOT LIKE 'ab%'", "(kept, path)", "({path} GLOB 'ab*')"))
	}
	return sql
}

// test returns a condition on a row of item. ?1 is a pattern of LIKE.
func (g likeScript) test() string {
	return g.pick("{sku} LIKE 'ab%'", "{sku} LIKE ?1", "{sku} LIKE ?1", "{sku} LIKE 'a!_%' ESCAPE '!'", "{sku} LIKE 'ab_'",
		"{sku} NOT LIKE 'ab%'", "{path} GLOB 'ab*'", "{path} GLOB 'a[b_]*'", "kept AND {path} GLOB 'a*'",
		"({sku} LIKE 'ab%' OR {path} GLOB 'b*')")
}

func (g likeScript) query() string {
	const all = "SELECT quote(item.id) || quote(org.id) FROM "
	return strings.ReplaceAll(g.pick(
		"SELECT id FROM item WHERE @", "SELECT id FROM item WHERE org = 2 AND @", "SELECT id FROM item WHERE org IN (1, 2) AND @",
		"SELECT id FROM item WHERE org IS (SELECT nullif(1, 1)) AND @", "SELECT id FROM found WHERE @",
		"SELECT id FROM item WHERE org = (SELECT id FROM org WHERE slug = 'b') AND @",
		all+"org JOIN item ON item.org = org.id WHERE slug = 'b' AND @",
		all+"org JOIN item ON item.org = org.code WHERE org.code = 2 AND @",
		all+"org "+g.pick("LEFT", "RIGHT", "FULL")+" JOIN item ON item.org = org.id AND @",
		all+"org LEFT JOIN item ON item.org = 2 AND @", all+"org LEFT JOIN (SELECT * FROM item WHERE @) item ON item.org = org.id",
		"SELECT id FROM org WHERE "+g.pick("", "NOT ")+"EXISTS (SELECT 1 FROM item WHERE item.org = org.id AND @)",
		"SELECT id || (SELECT count(*) FROM item WHERE item.org = org.id AND @) FROM org",
	), "@", g.test())
}

func (g likeScript) write() string {
	return g.pick("UPDATE item SET sku = "+g.value(), "UPDATE item SET path = "+g.value(), "DELETE FROM item") +
		fmt.Sprintf(" WHERE id %% 5 = %d AND %s RETURNING id", g.IntN(5), g.test())
}

// likeRows returns the rows of a statement, in which each operand has the given form.
func likeRows(t *testing.T, c *Conn, operand, sql, pattern string) string {
	t.Helper()
	s, _, err := c.Cached(likeOperand.ReplaceAllString(sql, operand))
	if err == nil && s.ParamCount() > 0 {
		err = s.BindText(1, pattern)
	}
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	defer s.Release()
	if s.IsExplain() == 0 {
		rows, _ := rowSet(t, s)
		return rows
	}
	var plan string
	row, err := s.Step()
	for ; row; row, err = s.Step() {
		plan += s.ColumnText(3) + "\n"
	}
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return plan
}

// Statements have the same rows with and without indexes. The truth is unchanged SQLite without indexes, with a cast to text
// at each operand. Without blobs, nearly all searches have the range that unchanged SQLite gives them.
func TestRandomLike(t *testing.T) {
	const plain, cast = "$1", "CAST($1 AS TEXT)"
	databases, ranges, lost := 200, 0, 0
	if testing.Short() {
		databases = 40
	}
	for i := range databases {
		g := likeScript{rand.New(rand.NewPCG(*frozenSeed, uint64(i))), i%2 == 0}
		tables, indexes := g.tables(), g.indexes()
		open := func(o Options, operand, sql string) *Conn {
			c := mustOpen(t, ":memory:", o)
			mustExec(t, c, likeOperand.ReplaceAllString(sql, operand))
			return c
		}
		truth, planner := open(Options{Create: true}, cast, tables), open(Options{Create: true}, plain, tables+indexes)
		bare, indexed := open(uniformOptions, plain, tables), open(uniformOptions, plain, tables+indexes)
		for range 40 {
			sql, pattern := g.query(), g.pick("ab%", "AB%", "a%d", "%c", "abc", "ab\xff")
			if g.IntN(8) == 0 {
				sql = g.write()
			} else if explain := "EXPLAIN QUERY PLAN " + sql; !g.hasBlobs && pattern != "ab\xff" {
				want := strings.Count(likeRows(t, planner, plain, explain, pattern), "<?")
				ranges += min(want, 1)
				if got := likeRows(t, indexed, plain, explain, pattern); strings.Count(got, "<?") < want {
					lost++
					t.Logf("no range for %s with %s:\n%s", sql, indexes, got)
				}
			}
			want := likeRows(t, truth, cast, sql, pattern)
			for _, c := range []*Conn{bare, indexed} {
				if got := likeRows(t, c, plain, sql, pattern); got != want {
					t.Fatalf("database %d with %s\n%s with %q\n got %s\nwant %s", i, indexes, sql, pattern, got, want)
				}
			}
		}
		if got, _ := rowSet(t, handleOf(t, indexed, "PRAGMA integrity_check")); got != "map[ok:1]" {
			t.Fatalf("database %d: %s", i, got)
		}
	}
	t.Logf("SQLite has a range in %d queries, of which %d have none here", ranges, lost)
	if ranges < databases || 50*lost > ranges {
		t.Error("too many searches have lost their range, or too few have one")
	}
}

// A partial index that only the range of a pattern can use serves INDEXED BY, and never hides a blob.
func TestIndexedByPattern(t *testing.T) {
	c := mustOpen(t, ":memory:", uniformOptions)
	mustExec(t, c, `CREATE TABLE t(name TEXT COLLATE NOCASE); CREATE INDEX i ON t(name) WHERE name IS NOT NULL;
		INSERT INTO t VALUES ('abc'), ('x'), (NULL)`)
	const query = "SELECT count(*) FROM t INDEXED BY i WHERE name LIKE 'ab%'"
	if got := likeRows(t, c, "", query, ""); got != "map[1:1]" {
		t.Errorf("the count is %s", got)
	}
	mustExec(t, c, "INSERT INTO t VALUES (x'6162')")
	if err := run(c, query); !strings.Contains(fmt.Sprint(err), "repeat the condition of the partial index") {
		t.Errorf("with a blob: %v", err)
	}
	if got := likeRows(t, c, "", query+" AND name IS NOT NULL", ""); got != "map[2:1]" {
		t.Errorf("after the advice, the count is %s", got)
	}
	if err := run(c, "SELECT * FROM t INDEXED BY i"); fmt.Sprint(err) != noPlan+" (sqlite code 1)" {
		t.Errorf("without a pattern: %v", err)
	}
}

// A column with more values than the lookup visits, and a literal with the planner's false wildcard, still have right rows.
func TestSearchesWithoutRange(t *testing.T) {
	c := mustOpen(t, ":memory:", uniformOptions)
	mustExec(t, c, `CREATE TABLE t(org INT, name TEXT COLLATE NOCASE); CREATE INDEX i ON t(org, name);
		INSERT INTO t SELECT value, 'abc' FROM generate_series(1, 300); INSERT INTO t VALUES (300, x'6162')`)
	for query, want := range map[string]string{
		"org = (SELECT 300) AND name LIKE 'ab%'": "map[2:1]", "org = 1 AND name LIKE 'ab\xff'": "map[0:1]",
	} {
		if got := likeRows(t, c, "", "SELECT count(*) FROM t WHERE "+query, ""); got != want {
			t.Errorf("%q counts %s, want %s", query, got, want)
		}
	}
}

// The watch reports exactly the calls whose result differs between unchanged SQLite with and without a cast.
func TestWatchOfBlobs(t *testing.T) {
	plain := mustOpen(t, ":memory:", Options{Create: true})
	for _, uniform := range []bool{false, true} {
		c := mustOpen(t, ":memory:", Options{Create: true, UniformLike: uniform, WatchLike: WatchDefinitions})
		for _, call := range []string{
			"{x'6162'} LIKE 'A%'", "{x'6162'} LIKE 'b%'", "{x'6162'} GLOB 'A*'", "{x'6162'} GLOB '[a]?'", "{'ab'} LIKE 'a%'",
			"'ab' LIKE {x'6125'}", "{x'6162'} LIKE NULL", "{x'6125'} LIKE 'a!%' ESCAPE '!'", "{x'6162'} LIKE 'a!%' ESCAPE '!'",
			"{x''} LIKE ''", "{x'31'} LIKE 1",
		} {
			query := "SELECT quote(" + call + ")"
			differs := likeRows(t, plain, "$1", query, "") != likeRows(t, plain, "CAST($1 AS TEXT)", query, "")
			if likeRows(t, c, "$1", query, ""); c.TakeBlobMatch() {
				t.Errorf("%s is reported in a query", call)
			}
			mustExec(t, c, likeOperand.ReplaceAllString("CREATE TABLE t(a, b AS ("+call+") STORED);", "$1")+
				"INSERT INTO t VALUES (1); DROP TABLE t")
			if got := c.TakeBlobMatch(); got != differs {
				t.Errorf("%s is reported: %t", call, got)
			}
		}
	}
}

func TestCasefold(t *testing.T) {
	c := mustOpen(t, ":memory:", uniformOptions)
	mustExec(t, c, `PRAGMA trusted_schema=off; CREATE TABLE t(name); CREATE INDEX i ON t(casefold(name));
		INSERT INTO t VALUES ('Ærø'), ('ΟΔΟΣ'), ('οδος'), (NULL), (12), (CAST('ÆRØ' AS BLOB))`)
	for argument, want := range map[string]string{"'æRØ'": "2", "'οδοσ'": "2", "'12'": "1", "'aero'": "0", "NULL": "0"} {
		query := "SELECT count(*) FROM t INDEXED BY i WHERE casefold(name) = casefold(" + argument + ")"
		if got := likeRows(t, c, "", query, ""); got != "map["+want+":1]" {
			t.Errorf("%s finds %s, want %s", argument, got, want)
		}
	}
	if err := run(mustOpen(t, ":memory:", Options{Create: true, NoCasefold: true}), "SELECT casefold('')"); err == nil {
		t.Error("NoCasefold has the function")
	}
}
