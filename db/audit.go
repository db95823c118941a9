package db

import (
	"slices"
	"strings"
)

// subjectOf returns the names in the arguments of an audited verb.
func subjectOf(verb string, args []string) string {
	switch verb {
	case "rotate":
		return args[0]
	case "user":
		return strings.Join(args[:min(2, len(args))], " ")
	case "set":
		names := slices.Clone(args)
		for i, arg := range names {
			names[i], _, _ = strings.Cut(arg, "=")
		}
		return strings.Join(names, " ")
	case "backup", "restore", "dump":
		return ""
	}
	return strings.Join(args, " ")
}
