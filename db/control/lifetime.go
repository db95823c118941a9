package control

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// Never is the lifetime of something that does not expire.
const Never time.Duration = math.MaxInt64

const day = 24 * time.Hour

// ParseLifetime parses a positive duration of up to 100 years, such as 12h or 90d, or the word never.
func ParseLifetime(text string) (time.Duration, error) {
	if text == "never" {
		return Never, nil
	}
	d, err := time.ParseDuration(text)
	if digits, inDays := strings.CutSuffix(text, "d"); inDays {
		var days uint64
		days, err = strconv.ParseUint(digits, 10, 16)
		d = time.Duration(days) * day
	}
	if err != nil || d <= 0 || d > 100*365*day {
		return 0, fmt.Errorf("%.64q is not a duration above zero and up to 100 years, like 90m or 90d", text)
	}
	return d, nil
}
