package nodetest

import (
	"database/sql"
	"os"
	"regexp"
	"testing"
	"time"

	_ "modernc.org/sqlite"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/rsqldtest"
)

// storedByModernc returns the text as which modernc.org/sqlite stores a time.
func storedByModernc(t *testing.T, at time.Time) (text string) {
	real, err := sql.Open("sqlite", ":memory:")
	if err != nil {
		t.Fatal(err)
	}
	defer real.Close()
	if err := real.QueryRow("SELECT ?", at).Scan(&text); err != nil {
		t.Fatal(err)
	}
	return text
}

// TestTimesOfModernc proves that the format string finds the times of that driver in UTC, and that the format plain finds all of
// them after the statements of the manual.
func TestTimesOfModernc(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/driver.md")
	if err != nil {
		t.Fatal(err)
	}
	node, leap := rsqldtest.NewNode(t), time.Date(2024, 2, 29, 12, 0, 0, 0, time.UTC)
	pools := make(map[driver.TimeFormat]*sql.DB)
	for _, format := range []driver.TimeFormat{driver.TimePlain, driver.TimeString} {
		connector, err := node.ConnectorWith(driver.Config{TimeFormat: format, Level: driver.LevelLinearizable})
		if err != nil {
			t.Fatal(err)
		}
		pools[format] = sql.OpenDB(connector)
		defer pools[format].Close()
	}
	finds := func(format driver.TimeFormat, at time.Time) (is bool) {
		if err := pools[format].QueryRow("SELECT at = ? FROM event", at).Scan(&is); err != nil {
			t.Fatal(err)
		}
		return is
	}
	now := time.Now()
	for _, at := range []time.Time{
		leap, leap.Add(123456789), leap.Add(120 * time.Millisecond).In(time.FixedZone("CET", 3600)), leap.In(time.FixedZone("", -5400)),
		now.Add(-time.Duration(now.Nanosecond())), // with the monotonic clock
	} {
		text := storedByModernc(t, at)
		execute(t, pools[driver.TimePlain], "DROP TABLE IF EXISTS event; CREATE TABLE event(at DATETIME); INSERT INTO event VALUES (?)", text)
		if at == at.UTC() && !finds(driver.TimeString, at) {
			t.Errorf("the format string does not find %s", text)
		}
		for _, statement := range regexp.MustCompile(`UPDATE event SET [^;]*;`).FindAllString(string(page), -1) {
			execute(t, pools[driver.TimePlain], statement)
		}
		if !finds(driver.TimePlain, at) {
			t.Errorf("the format plain does not find %s after its conversion", text)
		}
	}
}
