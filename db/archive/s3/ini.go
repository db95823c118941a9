package s3

import (
	"regexp"
	"strings"

	"gopkg.in/ini.v1"
)

// In the files of the AWS tools, a value is the rest of its line: a backslash and a backquote are ordinary characters, and a comment
// needs white space before it. Package ini has no options for all of this, so it gets values that it leaves unchanged.

var iniOptions = ini.LoadOptions{
	AllowNestedValues: true, SkipUnrecognizableLines: true, InsensitiveKeys: true,
	IgnoreContinuation: true, IgnoreInlineComment: true, PreserveSurroundedQuote: true,
}

// guard precedes a value, so that its first character does not begin a quoted text.
const guard = "\x00"

var (
	setting = regexp.MustCompile(`^([ \t]*[\w.-]+[ \t]*[=:])[ \t]*(.*)$`)
	comment = regexp.MustCompile(`[ \t][#;].*|^[#;]([ \t].*)?$`)
)

// protectValues removes the comments after values, and adds the guards.
func protectValues(text []byte) []byte {
	lines := strings.Split(string(text), "\n")
	for i, line := range lines {
		parts := setting.FindStringSubmatch(strings.TrimSuffix(line, "\r"))
		if parts == nil {
			continue
		}
		lines[i] = parts[1]
		if value := comment.ReplaceAllString(parts[2], ""); value != "" {
			lines[i] += guard + value
		}
	}
	return []byte(strings.Join(lines, "\n"))
}

// plainValue returns a value without its guard, and without quotation marks that enclose it.
func plainValue(value string) string {
	value = strings.TrimPrefix(strings.TrimSpace(value), guard)
	if len(value) >= 2 && strings.ContainsAny(value[:1], `"'`) && strings.IndexByte(value[1:], value[0]) == len(value)-2 {
		return value[1 : len(value)-1]
	}
	return value
}
