package cli

import (
	"fmt"
	"regexp"
	"strings"
)

// setting is a line of a configuration file.
type setting struct {
	line       int
	key, value string
}

var (
	// valueComment matches a comment after a value. A # within a word, or at the beginning of the value's first word, is none.
	valueComment = regexp.MustCompile(`(\s+#|^#(\s|$)).*`)
	quotedValue  = regexp.MustCompile(`^"(.*?)"(\s*#.*)?$`)
)

// parseConfig reads lines of the form key = value. It skips empty lines and comments, which begin with #. Quotation marks
// around a value keep its spaces and its #. Errors begin with the line number.
func parseConfig(text string) (settings []setting, err error) {
	number := 0
	for line := range strings.Lines(text) {
		number++
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		key, value, ok := strings.Cut(line, "=")
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		if !ok || key == "" {
			return nil, fmt.Errorf("%d: %.100q is not of the form key = value", number, line)
		}
		if !strings.HasPrefix(value, `"`) {
			value = valueComment.ReplaceAllString(value, "")
		} else if quoted := quotedValue.FindStringSubmatch(value); quoted != nil {
			value = quoted[1]
		} else {
			return nil, fmt.Errorf("%d: the value of %s has no closing quotation mark", number, key)
		}
		settings = append(settings, setting{number, key, value})
	}
	return settings, nil
}
