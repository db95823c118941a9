//go:build !linux

package repl

func keepOutput() error { return nil }
