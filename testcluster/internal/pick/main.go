package main

import (
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

func main() {
	err := run(os.Args[1:])
	if exit, is := errors.AsType[*exec.ExitError](err); is && exit.Exited() {
		os.Exit(exit.ExitCode())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "pick:", err)
		os.Exit(2)
	}
}

// run starts the program of a package's tests. The working directory is that of the package.
func run(args []string) error {
	if len(args) < 2 {
		return errors.New("usage: go test -exec 'pick long|seeded|fast' PACKAGES")
	}
	dir, err := os.Getwd()
	if err != nil {
		return err
	}
	selection, err := flagFor(args[0], dir)
	if err != nil {
		return err
	}
	// The selection comes first, so that the same flag on the command line overrides it.
	tests := exec.Command(args[1], append([]string{selection}, args[2:]...)...)
	tests.Stdout, tests.Stderr = os.Stdout, os.Stderr
	return tests.Run()
}

// flagFor returns the flag that selects the tests of a kind in the package in dir.
func flagFor(kind, dir string) (string, error) {
	switch kind {
	case "long":
		names, err := testsReaching(dir, isShort)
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
	return "", fmt.Errorf("unknown kind %q: use long, seeded or fast", kind)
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
