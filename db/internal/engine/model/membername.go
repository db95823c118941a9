package model

import "regexp"

// OldSuffix marks a member at whose address another node has joined. A number follows if that name is taken.
const OldSuffix = "-old"

var markedName = regexp.MustCompile(`^(.+)` + OldSuffix + `(?:-\d+)?$`)

// FormerName returns the name that a member had before an admission marked it, or "" if its name has no mark.
func FormerName(name string) string {
	if match := markedName.FindStringSubmatch(name); match != nil {
		return match[1]
	}
	return ""
}
