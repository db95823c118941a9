package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
)

var jobs = map[string]func(args []string) error{
	"test":    test,
	"launch":  launch,
	"cat":     cat,
	"notices": notices,
	"fmt":     checkFormat,
	"vet":     vet,
	"tidy":    tidy,
	"need":    need,
	"help":    help,
}

func main() {
	if len(os.Args) < 2 || jobs[os.Args[1]] == nil {
		fmt.Fprintln(os.Stderr, "usage: run test|fmt|vet|tidy|need|notices|help [ARGUMENT]...")
		os.Exit(2)
	}
	if err := jobs[os.Args[1]](os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// command prepares a program whose errors the user sees. `go run` puts its own go and gofmt first in the PATH.
func command(dir, program string, args ...string) *exec.Cmd {
	c := exec.Command(program, args...)
	c.Dir, c.Stderr = dir, os.Stderr
	return c
}

func need(programs []string) error {
	var missing []error
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			missing = append(missing, fmt.Errorf("this target needs %s, see docs/contributing/testing.md", program))
		}
	}
	return errors.Join(missing...)
}
