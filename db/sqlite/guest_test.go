package sqlite

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"

	_ "modernc.org/sqlite"
)

// applicationQuery shows what this package changes for its own connections. The large values are allocated before and freed
// after the first of them is opened.
const applicationQuery = `SELECT concat_ws('|', datetime('2026-01-01 12:00', 'localtime'), datetime('2026-01-01 12:00', 'utc'),
	unixepoch() > 1700000000, random() <> random(), length(replace(hex(zeroblob(2000000)), '0', 'ab')), length(?),
	(SELECT count(*) FROM pragma_function_list), (SELECT count(*) FROM pragma_module_list), (SELECT count(*) FROM pragma_table_list),
	(SELECT * FROM pragma_soft_heap_limit), (SELECT * FROM pragma_hard_heap_limit), (SELECT * FROM pragma_trusted_schema))`

// runApplication is a program that uses modernc.org/sqlite itself. It prints a line for each step.
func runApplication(steps []string) error {
	var open []*sql.Rows
	for _, step := range steps {
		if step == "ours" {
			if err := Newest.SelfTest(); err != nil {
				return err
			}
			fmt.Printf("%x\n", Newest.Fingerprint())
			continue
		}
		own, err := sql.Open("sqlite", ":memory:")
		if err != nil {
			return err
		}
		rows, err := own.Query(applicationQuery, strings.Repeat("x", 2*largeBlock))
		if err != nil {
			return err
		}
		var text string
		if rows.Next(); rows.Scan(&text) != nil {
			return fmt.Errorf("no row: %w", rows.Err())
		}
		fmt.Println(text)
		open = append(open, rows)
	}
	for _, rows := range open {
		if err := rows.Close(); err != nil {
			return err
		}
	}
	return nil
}

// The databases that a program opens with modernc.org/sqlite behave equally before and after those of this package, and these
// do not depend on them.
func TestApplicationsOwnDatabases(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	const zone = "TZ=Asia/Tokyo"
	own, ours := child(t, "application own", zone), fmt.Sprintf("%x\n", Newest.Fingerprint())
	if !strings.HasPrefix(own, "2026-01-01 21:00:00|2026-01-01 03:00:00|1|1|8000000|2097152|") {
		t.Fatalf("alone, the program prints %q", own)
	}
	for steps, want := range map[string]string{"own ours own": own + ours + own, "ours own": ours + own} {
		if got := child(t, "application "+steps, zone); got != want {
			t.Errorf("%s prints\n%swant\n%s", steps, got, want)
		}
	}
}

// On macOS only F_FULLFSYNC flushes the drive. SQLite uses it only with these pragmas.
func TestFullSync(t *testing.T) {
	path := tempFile(t)
	for _, o := range []Options{WriterOptions(NewClock()), CheckpointOptions()} {
		if got := ask(t, mustOpen(t, path, o), "SELECT a.fullfsync || b.checkpoint_fullfsync FROM pragma_fullfsync a, pragma_checkpoint_fullfsync b"); got != "11" {
			t.Errorf("fullfsync and checkpoint_fullfsync are %s with %v", got, o.Pragmas)
		}
	}
}
