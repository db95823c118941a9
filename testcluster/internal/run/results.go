package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// judge reads a file of go test -json. It returns the values of PKG and RUN for each failure, and whether any test has
// passed at a depth of subtests. A package that has failed without a test, for example after a timeout, counts whole.
func judge(file string, packages []pkg, depth int) (failures []string, passed bool, err error) {
	events, err := os.ReadFile(file)
	if err != nil {
		return nil, false, err
	}
	names, named := map[string]string{}, map[string]bool{}
	for _, p := range packages {
		names[p.ImportPath] = p.name()
	}
	for line := range bytes.Lines(events) {
		var e struct{ Action, Package, Test string }
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, false, fmt.Errorf("reading the line %.200q of %s: %w", line, file, err)
		}
		passed = passed || e.Action == "pass" && e.Test != "" && strings.Count(e.Test, "/") >= depth
		if e.Action != "fail" || strings.Contains(e.Test, "/") || e.Test == "" && named[e.Package] {
			continue
		}
		failure := "PKG=" + names[e.Package]
		if e.Test != "" {
			failure += " RUN=" + e.Test
			named[e.Package] = true
		}
		if !slices.Contains(failures, failure) {
			failures = append(failures, failure)
		}
	}
	return failures, passed, nil
}

// assignment matches a variable of make's command line in MAKEFLAGS, which escapes spaces as a shell does.
var assignment = regexp.MustCompile(`(?:^| )([A-Z_]+)=((?:\\.|\S)*)`)

// recordRepeats prints a command for each failure, and appends it to bin/repeat for the summary of CI. The command has
// the variables of this run, except those that select tests.
func recordRepeats(target string, failures []string) error {
	start := "make " + target + " "
	if seed := os.Getenv("SEED"); seed != "" {
		start += "SEED=" + seed + " "
	}
	for _, found := range assignment.FindAllStringSubmatch(os.Getenv("MAKEFLAGS"), -1) {
		if !slices.Contains([]string{"SEED", "PKG", "RUN", "BELOW", "EXCEPT"}, found[1]) {
			start += found[1] + "=" + found[2] + " "
		}
	}
	commands := start + strings.Join(failures, "\n"+start) + "\n"
	fmt.Print(commands)
	file, err := os.OpenFile("bin/repeat", os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o666)
	if err != nil {
		return err
	}
	_, err = file.WriteString(commands)
	return errors.Join(err, file.Close())
}
