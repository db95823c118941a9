package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
)

// help prints the headings of a Makefile, which begin with "##@ ", and its targets with the lines "## " above them.
func help(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: run help MAKEFILE")
	}
	makefile, err := os.ReadFile(args[0])
	if err != nil {
		return err
	}
	var text []string
	for line := range strings.Lines(string(makefile)) {
		if heading, is := strings.CutPrefix(line, "##@ "); is {
			fmt.Print(heading)
		} else if part, is := strings.CutPrefix(line, "## "); is {
			text = append(text, part)
		} else if text != nil {
			target, _, _ := strings.Cut(line, ":")
			fmt.Printf("  make %-8s %s", target, strings.Join(text, strings.Repeat(" ", 16)))
			text = nil
		}
	}
	return nil
}
