package admin

import (
	"slices"
	"strings"
)

// onlyLists reports whether the action of an audited verb changes nothing.
func onlyLists(verb string, args []string) bool {
	return (verb == "user" || verb == "token") && len(args) > 0 && (args[0] == "list" || args[0] == "tokens")
}

// subjectOf returns the names in the arguments of an audited verb.
func subjectOf(verb string, args []string) string {
	switch verb {
	case "rotate", "restore_user":
		return args[0]
	case "user":
		names := slices.Clone(args[:min(2, len(args))])
		for _, option := range args[len(names):] {
			if strings.HasPrefix(option, "database=") || args[0] == "revoke" && !strings.HasSuffix(option, "=") {
				names = append(names, option)
			}
		}
		return strings.Join(names, " ")
	case "set":
		names := slices.Clone(args)
		for i, arg := range names {
			names[i], _, _ = strings.Cut(arg, "=")
		}
		return strings.Join(names, " ")
	case "backup", "restore", "dump", "predecessors":
		return ""
	}
	return strings.Join(args, " ")
}
