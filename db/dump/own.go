package dump

import "regexp"

// ownComment matches the comment with which a node begins each dump, also after other comments.
var ownComment = regexp.MustCompile(`^(\s|--[^\r\n]*[\r\n])*-- rsqld [^\r\n]*: cluster \w+ as of index \d`)

// IsOwn reports whether a text is the beginning of a dump that a cluster has written.
func IsOwn(text string) bool { return ownComment.MatchString(text) }
