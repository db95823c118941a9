package control

import "github.com/rsqld/rsqld/db/internal/size"

// ParseSize returns the bytes of a number with an optional unit, as commands and settings read it. 1GB is 1GiB.
func ParseSize(text string) (int64, error) { return size.Parse(text) }

// ParseSizeLimit returns a value for [DatabaseOptions.MaxBytes]: a positive size, or 0 for the word off.
func ParseSizeLimit(text string) (int64, error) { return size.ParseLimit(text) }
