//go:build !unix

package descriptors

// Limit returns Enough, because the system has no such limit.
func Limit() int { return Enough }
