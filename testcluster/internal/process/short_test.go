//go:build !soak || windows

package process

// soaking reports whether the drills take their full time.
const soaking = false
