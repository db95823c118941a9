package lifetime

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Parse returns a duration, which may be given in days, or "never" in the form that the cluster accepts.
func Parse(text string) (string, error) {
	if text == "never" {
		return text, nil
	}
	wrong := fmt.Errorf("%q is neither a positive duration such as 90d or 12h nor never", text)
	if days, is := strings.CutSuffix(text, "d"); is {
		n, err := strconv.Atoi(days)
		if err != nil || strconv.Itoa(n) != days || n < 1 || n > 36500 {
			return "", wrong
		}
		return (time.Duration(n) * 24 * time.Hour).String(), nil
	}
	if d, err := time.ParseDuration(text); err != nil || d <= 0 {
		return "", wrong
	}
	return text, nil
}
