//go:build !linux

package engine

// startWriteback has no effect. A sync could replace it, but would hide a failure from SQLite's own sync.
func startWriteback(string) error { return nil }
