package main

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
)

// report stores the events that produce writes, and shows them with one gotestsum for all runs.
func (o *options) report(results string, produce func(events io.Writer) error) (err error) {
	if err := os.MkdirAll("bin", 0o777); err != nil {
		return err
	}
	file, err := os.Create(results)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	printer, err := o.printerCommand()
	if err != nil {
		return err
	}
	input, err := printer.StdinPipe()
	if err != nil {
		return err
	}
	if err := printer.Start(); err != nil {
		return err
	}
	return errors.Join(produce(io.MultiWriter(file, input)), input.Close(), printer.Wait())
}

// printerCommand returns a gotestsum that shows the events of its standard input.
func (o *options) printerCommand() (*exec.Cmd, error) {
	format := "pkgname"
	if o.isVerbose() {
		format = "standard-verbose"
	}
	words := append(strings.Fields(o.printer), "--format="+format, "--format-hide-empty-pkg")
	if !o.isNarrowed {
		words = append(words, "--hide-summary=skipped")
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	proxies, err := cacheFirst()
	if err != nil {
		return nil, err
	}
	printer := command(".", words[0], append(words[1:], "--raw-command", self, "cat")...)
	printer.Env, printer.Stdout = append(printer.Environ(), "GOPROXY="+proxies), os.Stdout
	return printer, nil
}

// cacheFirst returns a GOPROXY that begins with the module cache. Otherwise `go run MODULE@VERSION` needs the network
// each time, to ask whether the module is deprecated.
func cacheFirst() (string, error) {
	settings, err := command(".", "go", "env", "GOMODCACHE", "GOPROXY").Output()
	if err != nil {
		return "", fmt.Errorf("go env: %w", err)
	}
	dir, proxies, _ := strings.Cut(strings.TrimSpace(string(settings)), "\n")
	cache := url.URL{Scheme: "file", Path: path.Join("/", filepath.ToSlash(dir), "cache/download")}
	return cache.String() + "," + proxies, nil
}

// cat copies the standard input to the standard output. gotestsum reads events only from a command.
func cat([]string) error {
	_, err := io.Copy(os.Stdout, os.Stdin)
	return err
}
