package main

import (
	_ "embed"
	"fmt"
	"path/filepath"
	"slices"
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
		for pkg, slow := range testsIn(slowList) {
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

//go:embed omitted.txt
var omittedList string

// omittedTests returns the names in omitted.txt. Unlike a kind, they are skipped in all packages by the flag -skip,
// because go test caches no result of a program that it starts through the job launch.
func omittedTests() []string {
	var names []string
	for _, ofPackage := range testsIn(omittedList) {
		names = append(names, ofPackage...)
	}
	slices.Sort(names) // another order would be another key of the cache
	return names
}

// testsIn returns the tests of a list by the directory of their package.
func testsIn(list string) map[string][]string {
	tests := map[string][]string{}
	for line := range strings.Lines(list) {
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			tests[words[0]] = append(tests[words[0]], words[1:]...)
		}
	}
	return tests
}
