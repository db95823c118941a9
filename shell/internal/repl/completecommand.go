package repl

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/control"
)

// completeCommand returns the last word of a line with a dot command, and its completions.
func (s *Shell) completeCommand(ctx context.Context, line string) (word string, found []string) {
	from := strings.LastIndexAny(line, " \t") + 1
	head, word := strings.TrimSpace(line[:from]), line[from:]
	var known []string
	if head == "" {
		for _, c := range s.commands {
			known = append(known, c.Name)
		}
	} else if command, rest, err := s.findCommand(head); err == nil {
		known = s.argumentsOf(ctx, command, strings.Fields(rest), word)
	}
	for _, name := range known {
		found = matching(found, word, name, name)
	}
	return word, found
}

// argumentsOf returns what may follow some arguments of a command. A key has no place for an error, so a cluster that
// does not answer contributes nothing.
func (s *Shell) argumentsOf(ctx context.Context, c Command, args []string, word string) (known []string) {
	switch name := c.Name; {
	case name == ".import":
		return slices.Concat(importFlags, s.tableNames(ctx), files(word))
	case name == ".set":
		status, _ := control.New(s.Client.Control).Status(ctx)
		for _, key := range slices.Sorted(maps.Keys(status)) {
			if setting, is := strings.CutPrefix(key, "setting."); is {
				known = append(known, setting+"=")
			}
		}
	case name == ".help":
		for _, c := range s.commands {
			known = append(known, c.Name[1:])
			if word != "" {
				known = append(known, c.Name)
			}
		}
	case name == ".mode" && len(args) == 0:
		return Modes
	case name == ".level" && len(args) == 0:
		return Levels
	case name == ".user" && len(args) == 0:
		return userActions
	case name == ".user" && len(args) == 1:
		users, _ := control.New(s.Client.Control).Users(ctx)
		for _, user := range users {
			known = append(known, user.Name)
		}
	case name == ".user":
		return strings.Fields("role=read role=write role=admin database= ttl= label= id= disabled=")
	case name == ".use",
		name == ".database" && len(args) > 0 && slices.Contains([]string{"drop", "limit", "--from"}, args[len(args)-1]):
		return s.completeDatabases()
	default:
		for _, choice := range usageChoices(c.Usage, args, strings.HasPrefix(word, "-")) {
			known = append(known, s.expand(ctx, choice, word)...)
		}
	}
	return known
}

// expand returns the arguments for which a word of a usage stands. One in lower case stands for itself.
func (s *Shell) expand(ctx context.Context, choice, word string) (known []string) {
	switch choice {
	case "FILE", "DIRECTORY":
		return files(word)
	case "TABLE", "PATTERN":
		return s.tableNames(ctx)
	case "NODE", "N", "OLD", "NEW":
		for _, member := range s.members() {
			known = append(known, member.Name)
		}
	case strings.ToLower(choice):
		known = append(known, choice)
	}
	return known
}

// usageChoices returns the words of a usage that may follow some arguments: its options, or its other words.
func usageChoices(usage string, args []string, wantsOption bool) (choices []string) {
	usage = strings.NewReplacer("[", "", "ID|NAME", "NODE").Replace(usage)
	forms := strings.Split(usage, " | ")
	for _, form := range forms {
		words, options := parseForm(form)
		if len(forms) > 1 && len(args) > 0 && !slices.Contains(words, args[0]) {
			continue
		}
		position, value := 0, ""
		for _, arg := range args {
			if value == "" && !strings.HasPrefix(arg, "-") {
				position++
			}
			value = options[arg]
		}
		if repeated := slices.Index(words, "…"); repeated > 0 {
			position = min(position, repeated-1)
		}
		switch {
		case wantsOption:
			choices = append(choices, slices.Sorted(maps.Keys(options))...)
		case value != "":
			choices = append(choices, value)
		case position < len(words):
			choices = append(choices, strings.Split(words[position], "|")...)
		}
	}
	return choices
}

// parseForm returns the positional words of one form of a usage, and its options with their values.
func parseForm(form string) (words []string, options map[string]string) {
	options = map[string]string{}
	previous := ""
	for field := range strings.FieldsSeq(form) {
		switch word := strings.TrimRight(field, "]"); {
		case strings.HasPrefix(word, "-"):
			options[word] = ""
		case strings.HasPrefix(previous, "-") && !strings.HasSuffix(previous, "]"):
			options[previous] = word
		default:
			words = append(words, word)
		}
		previous = field
	}
	return words, options
}

// files returns the files whose names begin with prefix. Directories end with a separator.
func files(prefix string) []string {
	dir, base := filepath.Split(prefix)
	entries, _ := os.ReadDir(filepath.Clean(dir)) // an unreadable directory has nothing to offer
	var names []string
	for _, entry := range entries {
		name := entry.Name()
		if entry.IsDir() {
			name += string(filepath.Separator)
		}
		if strings.HasPrefix(name, base) {
			names = append(names, dir+name)
		}
	}
	return names
}
