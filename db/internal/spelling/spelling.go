package spelling

import (
	"slices"
	"strings"
)

// maxWordBytes is the length above which a word is no mistyped name. It bounds the work for a word of a client.
const maxWordBytes = 128

// Nearest returns the name with the smallest edit distance from word. There is at least one name.
func Nearest(word string, names []string) string {
	return slices.MinFunc(names, func(a, b string) int { return distance(word, a) - distance(word, b) })
}

// Similar is Nearest for names in lower case. It returns "" if more than about a third of the word differs.
func Similar(word string, names []string) string {
	if len(word) > maxWordBytes {
		return ""
	}
	word = strings.ToLower(word)
	name := Nearest(word, names)
	if d := distance(word, name); d >= len(word) || d > (len(word)+2)/3 {
		return ""
	}
	return name
}

// distance returns the number of bytes to insert, delete or replace to turn a into b (Wagner and Fischer, 1974).
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			diagonal, row[j+1] = row[j+1], min(row[j+1]+1, row[j]+1, diagonal+cost)
		}
	}
	return row[len(b)]
}
