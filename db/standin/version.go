package standin

import (
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
)

// Version is the version of a replaced driver. The zero value is unknown, and counts as the newest one.
type Version [3]int

// ParseVersion parses a version such as v1.40.1, and ignores what follows its third number.
func ParseVersion(text string) (v Version, err error) {
	if _, err := fmt.Sscanf(strings.TrimPrefix(text, "v"), "%d.%d.%d", &v[0], &v[1], &v[2]); err != nil {
		return Version{}, fmt.Errorf("%q is not a version such as v1.40.1", text)
	}
	return v, nil
}

// Required returns the version of a module that the program would contain without the stand-in.
func Required(module string) (v Version) {
	if info, has := debug.ReadBuildInfo(); has {
		if i := slices.IndexFunc(info.Deps, func(m *debug.Module) bool { return m.Path == module }); i >= 0 {
			v, _ = ParseVersion(info.Deps[i].Version) // that of a workspace is unknown
		}
	}
	return v
}

// Before reports whether the version is known to be older than 1.minor.patch.
func (v Version) Before(minor, patch int) bool {
	return v != Version{} && slices.Compare(v[:], []int{1, minor, patch}) < 0
}
