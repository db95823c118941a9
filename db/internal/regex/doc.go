// Package regex compiles the patterns of REGEXP so that their results do not depend on the Go that built the program.
//
// Package regexp does the matching. It would take classes such as \pL, and the cases of letters, from the Unicode
// version of its Go. This package therefore spells them out as ranges of a fixed edition first. It also keeps the size
// of a pattern, which counts as work of an entry, and the texts of errors, which are stored.
package regex
