package main

import (
	_ "embed"
	"fmt"
	"path/filepath"
	"strings"
)

// marks has an expression for each kind that only some packages have. It matches a test file of those packages.
var marks = map[string]string{
	"long":    `testing\.Short`,
	"skipped": `\blong\(t\)`,
	"seeded":  `flag\.\w+\("seed"`,
}

// flagFor returns the flag that selects the tests of a kind in the package in dir.
func flagFor(kind, dir string) (string, error) {
	switch kind {
	case "long":
		names, err := testsReaching(dir, isShort)
		return "-test.run=" + exactly(names), err
	case "skipped":
		names, err := testsReaching(dir, isLong)
		return "-test.run=" + exactly(names), err
	case "seeded":
		names, err := testsReaching(dir, isSeedFlag)
		return "-test.run=" + exactly(names), err
	case "fast":
		var names []string
		for pkg, slow := range slowTests() {
			if strings.HasSuffix(filepath.ToSlash(dir), "/"+pkg) {
				names = append(names, slow...)
			}
		}
		return "-test.skip=" + exactly(names), nil
	}
	return "", fmt.Errorf("unknown kind %q: use long, skipped, seeded or fast", kind)
}

func exactly(names []string) string { return "^(" + strings.Join(names, "|") + ")$" }

//go:embed slow.txt
var slowList string

// slowTests returns the tests in slow.txt by the directory of their package.
func slowTests() map[string][]string {
	tests := map[string][]string{}
	for line := range strings.Lines(slowList) {
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			tests[words[0]] = append(tests[words[0]], words[1:]...)
		}
	}
	return tests
}
