package zone

import (
	"testing"
	"time"
	_ "time/tzdata"
)

// London and the Canary Islands have the offset 0 in winter, and Reykjavik has had no other one since 1968.
func TestIsUTC(t *testing.T) {
	for name, want := range map[string]bool{
		"UTC": true, "Africa/Abidjan": true, "Atlantic/Reykjavik": true,
		"Asia/Tokyo": false, "Europe/London": false, "Atlantic/Canary": false, "Africa/Casablanca": false,
	} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		restore := Pretend(zone)
		if got := IsUTC(); got != want {
			t.Errorf("in %s, IsUTC is %t", name, got)
		}
		restore()
	}
}
