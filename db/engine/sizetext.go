package engine

import "github.com/rsqld/rsqld/db/internal/size"

// ParseSize returns the bytes of a size as settings have it, such as 512MiB or 1.5GB. 1GB is the same as 1GiB.
func ParseSize(text string) (int64, error) { return size.Parse(text) }

// ParseSizeLimit is ParseSize for a positive size. It returns 0 for the word off.
func ParseSizeLimit(text string) (int64, error) { return size.ParseLimit(text) }
