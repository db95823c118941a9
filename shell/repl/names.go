package repl

import (
	"fmt"
	"strings"
)

// maxNames is the maximum number of names in a message.
const maxNames = 10

// SomeNames returns names as a part of a message. Of a long list it returns the first ones and the number of the others.
func SomeNames(names []string) string {
	if len(names) <= maxNames {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %s more", strings.Join(names[:maxNames], ", "), thousands(int64(len(names)-maxNames)))
}
