package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// sources returns the files of all modules whose names end in suffix. It does not ask git, because a source archive is
// no repository.
func sources(suffix string) ([]string, error) {
	var files []string
	err := filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		name := entry.Name()
		foreign := name[0] == '.' || name == "node_modules" || path == "bin" || path == "rsqld-data"
		if foreign && entry.IsDir() {
			return filepath.SkipDir
		}
		if !foreign && !entry.IsDir() && strings.HasSuffix(name, suffix) {
			files = append(files, path)
		}
		return nil
	})
	return files, err
}

func checkFormat([]string) error {
	files, err := sources(".go")
	if err != nil {
		return err
	}
	var unformatted []byte
	for some := range slices.Chunk(files, 300) { // Windows limits a command line to 32 KiB
		names, err := command(".", "gofmt", append([]string{"-l"}, some...)...).Output()
		if err != nil {
			return fmt.Errorf("gofmt: %w", err)
		}
		unformatted = append(unformatted, names...)
	}
	if len(unformatted) > 0 {
		return fmt.Errorf("run gofmt -w on these files:\n%s", unformatted)
	}
	return nil
}

func tidy([]string) error {
	files, err := sources("go.mod")
	if err != nil {
		return err
	}
	for _, file := range files {
		if err := command(filepath.Dir(file), "go", "mod", "tidy").Run(); err != nil {
			return fmt.Errorf("tidying %s: %w", file, err)
		}
	}
	return nil
}

var (
	// note matches what the go command prints beside the findings.
	note = regexp.MustCompile(`(?m)^(# |go: downloading ).*\n`)
	// cPointer matches a finding in the package that holds pointers into C memory as uintptr, which vet cannot follow.
	cPointer = regexp.MustCompile(`(?m)^(.*[/\\])?db[/\\]sqlite[/\\]\w+\.go:[0-9:]+ possible misuse of unsafe\.Pointer\n`)
)

// vet drops the findings of cPointer, because a second run with other flags would analyse all dependencies again.
func vet(packages []string) error {
	var output strings.Builder
	c := command(".", "go", append([]string{"vet"}, packages...)...)
	c.Stdout, c.Stderr = os.Stdout, &output
	err := c.Run()
	findings := note.ReplaceAllString(output.String(), "")
	others := cPointer.ReplaceAllString(findings, "")
	if err == nil || findings != "" && others == "" {
		return nil
	}
	return fmt.Errorf("%sgo vet: %w", others, err)
}
