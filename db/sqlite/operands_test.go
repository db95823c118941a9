package sqlite

import (
	"regexp"
	"strings"
	"testing"
)

// TestOperands fails if SQLite moves one of the operands that private-fields.md lists, which no compiler would notice.
// Each case has operations as EXPLAIN shows them: the opcode and P1 to P5, of which _ is any, and … other operations.
func TestOperands(t *testing.T) {
	c := inMemory(t) // the root pages are 2 to 8, and 2 in the temporary database
	mustExec(t, c, `CREATE TABLE first(x); CREATE TABLE second(x); CREATE TABLE t(a TEXT, b); CREATE INDEX t_ab ON t(a, b);
		CREATE TABLE u(a TEXT, b); CREATE INDEX u_ab ON u(a, b); CREATE TABLE fired(x); CREATE TEMP TABLE v(x);
		CREATE TRIGGER named AFTER INSERT ON fired BEGIN SELECT 1; END; CREATE VIRTUAL TABLE f USING fts5(x)`)
	for _, test := range []struct{ sql, want string }{
		{"SELECT 77, 21474836487, x'4142', NULL, 'text', ?9", "Integer 77 1 _ _ _; Int64 7 2 5 _ _; Blob 2 3 _ AB _; " +
			"Null _ 4 _ _ _; String8 _ 5 _ text _; Variable 9 6 _ _ _"},
		{"SELECT b FROM t WHERE a = 7 AND b >= 'text'", "OpenRead 1 5 0 _ 0; Integer 7 1 _ _ _; String8 _ 2 _ text _; " +
			"Affinity 1 1 _ B _; SeekGE 1 _ 1 2 _"},
		{"SELECT b FROM t WHERE a > 'text'", "OpenRead 1 5 0 _ 0; …SeekGT 1 _ 1 1 _"},
		{"SELECT b FROM t WHERE a <= 'text' ORDER BY a DESC", "SeekLE 2 _ 1 1 _; …Prev 2 _ _ _ _"},
		{"SELECT b FROM t WHERE a < 'text' ORDER BY a DESC", "SeekLT 2 _ 1 1 _"},
		{"SELECT b FROM t WHERE a = 'text'", "OpenRead 1 5 0 _ 2"},
		{"SELECT 1 FROM t WHERE a = 'x' AND b = 1 OR a = 'y'", "ReopenIdx _ 5 0 _ _"},
		{"SELECT x FROM v", "OpenRead 0 2 1 _ _; …Transaction 1 _ _ _ _"},
		{"SELECT 1 FROM first LEFT JOIN second", "Rewind 1 _ _ _ _; …Next 1 _ _ _ _; …NullRow 1 _ _ _ _"},
		{"SELECT instr(x, 'y') FROM first", "Init _ 8 _ _ _; …Rewind 0 7 _ _ _; Column 0 0 2 _ _; Function 2 2 1 instr(2) _"},
		{"INSERT INTO u VALUES (1, 2)", "OpenWrite 0 6 0 _ 0; OpenWrite 1 7 0 _ 0; …MakeRecord 5 3 4 _ _; …IdxInsert 1 4 _ _ _"},
		{"INSERT INTO u SELECT * FROM t", "OpenRead 0 5 0 _ _; OpenWrite 1 7 0 _ _; …RowData 0 _ 1 _ _"},
		{"CREATE INDEX late ON first(x)", "OpenWrite _ _ 0 _ 17"},
		{"DELETE FROM t", "Clear 4 0 _ _ _; Clear 5 0 _ _ _"},
		{"DELETE FROM v", "Clear 2 1 _ _ _"},
		{"INSERT INTO fired VALUES (1)", "Init _ _ _ --TRIGGERnamed _"},
		{"SELECT x FROM f", "VOpen _ _ _ vtab:_ _"},
		{"INSERT INTO f VALUES (1)", "VUpdate _ _ _ vtab:_ _"},
	} {
		pattern := strings.NewReplacer("_", "[^ ;]*", "…", ".*").Replace(regexp.QuoteMeta(test.want + ";"))
		if got := explained(t, c, test.sql); !regexp.MustCompile(`(^| )` + pattern).MatchString(got) {
			t.Errorf("%s has the program\n%s\nwant %s", test.sql, got, test.want)
		}
	}
}

// explained returns the operations of a statement in one line.
func explained(t *testing.T, c *Conn, sql string) (program string) {
	s, _, err := c.Prepare("EXPLAIN " + sql)
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	defer s.Release()
	for {
		hasRow, err := s.Step()
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		if !hasRow {
			return program
		}
		var words []string
		for column := 1; column <= 6; column++ {
			words = append(words, strings.ReplaceAll(s.ColumnText(column), " ", ""))
		}
		program += strings.Join(words, " ") + "; "
	}
}
