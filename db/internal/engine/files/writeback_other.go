//go:build !linux

package files

// StartWriteback has no effect. A sync could replace it, but would hide a failure from SQLite's own sync.
func StartWriteback(string) error { return nil }
