package sqltext

import "iter"

// Statements returns the statements of a text as [Split] does, without empty ones.
func Statements(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := text; rest != ""; {
			var statement string
			if statement, rest = Split(rest); Skip(statement) != "" && !yield(statement) {
				return
			}
		}
	}
}
