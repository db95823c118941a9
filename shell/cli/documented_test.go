package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// documented matches a command in an indented code block, or in the comment of a file for containers.
	documented = regexp.MustCompile("(?m)^(?: {4}|#  ) *(?:kubectl exec \\S+ -- |docker compose exec \\S+ |bin/)?rsqld( [^|<>&;#\n]+)")
	// mentioned matches a command between backquotes in a message or in the documentation.
	mentioned = regexp.MustCompile("`rsqld( [^`\n]+)`")
	// shellWord matches a word of a shell command. Its quoted parts may contain blanks.
	shellWord = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|[^ "'])+`)
)

// TestDocumentedCommands proves that the program accepts the flags and the number of arguments of the commands in the
// documentation and in its messages.
func TestDocumentedCommands(t *testing.T) {
	count := 0
	for _, path := range textFiles(t) {
		if filepath.Base(path) == "CHANGELOG.md" {
			continue // also contains commands of earlier versions
		}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range slices.Concat(documented.FindAllStringSubmatch(string(text), -1), mentioned.FindAllStringSubmatch(string(text), -1)) {
			count++
			if err := parseDocumented(shellWord.FindAllString(match[1], -1)); err != nil {
				t.Errorf("%s: rsqld%s: %v", path, match[1], err)
			}
		}
	}
	if count < 150 {
		t.Errorf("the documentation and the messages contain %d commands", count)
	}
}

// textFiles returns the paths of the documentation, and of the source files that contain messages.
func textFiles(t *testing.T) (paths []string) {
	t.Helper()
	for _, pattern := range []string{
		"*.md", "docs/*.md", "docs/contributing/*.md", "docs/examples/*/*.md",
		"deploy/*.yaml", "deploy/monitoring/*.yml",
	} {
		found, err := filepath.Glob(filepath.Join("..", "..", pattern))
		if err != nil || found == nil {
			t.Fatalf("%s: %v, %v", pattern, found, err)
		}
		paths = append(paths, found...)
	}
	for _, dir := range []string{"db", "shell", "transport"} {
		err := filepath.WalkDir(filepath.Join("..", "..", dir), func(path string, entry fs.DirEntry, err error) error {
			if err == nil && filepath.Ext(path) == ".go" && !strings.HasSuffix(path, "_test.go") && !strings.HasSuffix(path, ".pb.go") {
				paths = append(paths, path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return paths
}

// parseDocumented parses the arguments of the program without running the command.
func parseDocumented(args []string) error {
	name := "start"
	if !strings.HasPrefix(args[0], "-") {
		name, args = args[0], args[1:]
	}
	if name == "FILE" {
		name, args = "demo", []string{name}
	}
	c, err := findCommand(name)
	if err != nil {
		return err
	}
	flags, _ := c.flags()
	if err := flags.Parse(normalize(flags, args)); err != nil {
		return flagError(flags, err)
	}
	if args, err = newWorld().arguments(c, flags); err != nil {
		return err
	}
	rest := slices.DeleteFunc(args, func(arg string) bool { return arg == "…" })
	if len(rest) > c.most {
		return usageError("it accepts %d arguments", c.most)
	}
	return nil
}
