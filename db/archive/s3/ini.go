package s3

import (
	"regexp"
	"slices"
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
	setting = regexp.MustCompile(`^([\w.-]+)[ \t]*[=:][ \t]*(.*)$`)
	comment = regexp.MustCompile(`[ \t][#;]|^[#;]([ \t]|$)`)
)

// protectValues removes the comments after values, and adds the guards. Only nested lines keep their indentation: they follow a
// setting without a value, and are indented further than it.
func protectValues(text []byte) []byte {
	lines := strings.Split(string(text), "\n")
	parent := -1 // the indentation of the setting without a value, if there is one
	for i, indented := range lines {
		line := strings.TrimLeft(indented, " \t")
		indent := len(indented) - len(line)
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' || line[0] == ';' {
			lines[i] = ""
			continue
		}
		empty := false
		if parts := setting.FindStringSubmatch(line); parts != nil {
			value := cutComment(parts[1], parts[2])
			if line, empty = parts[1]+"=", value == ""; !empty {
				line += guard + value
			}
		}
		switch {
		case parent >= 0 && indent > parent && line[0] != '[':
			line = " " + line
		case empty:
			parent = indent
		default:
			parent = -1
		}
		lines[i] = line
	}
	return []byte(strings.Join(lines, "\n"))
}

// cutComment returns a value without its comment. None begins inside a word of a command, or between enclosing quotation marks.
func cutComment(key, value string) string {
	isCommand := strings.EqualFold(key, "credential_process")
	for _, at := range comment.FindAllStringIndex(value, -1) {
		before := value[:at[0]]
		var quoted bool
		if isCommand {
			words, err := splitCommand(before + " x")
			quoted = err != nil || words[len(words)-1] != "x"
		} else if quote := value[:1]; quote == `"` || quote == "'" {
			quoted = strings.Count(before, quote) == 1 && strings.Contains(value[at[0]:], quote)
		}
		if !quoted {
			return before
		}
	}
	return value
}

// findSections returns the sections of a kind, such as profile, that have a name. The name may be quoted.
func findSections(content *ini.File, kind, name string) (found []*ini.Section) {
	for _, section := range content.Sections() {
		words, err := splitCommand(section.Name())
		if section.Name() == kind+" "+name || err == nil && slices.Equal(words, []string{kind, name}) {
			found = append(found, section)
		}
	}
	return found
}

// plainValue returns a value without its guard, and without quotation marks that enclose it.
func plainValue(value string) string {
	value = strings.TrimPrefix(strings.TrimSpace(value), guard)
	if len(value) >= 2 && strings.ContainsAny(value[:1], `"'`) && strings.IndexByte(value[1:], value[0]) == len(value)-2 {
		return value[1 : len(value)-1]
	}
	return value
}
