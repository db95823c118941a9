package datadir

import (
	"fmt"
	"os"
	"strings"
)

// CheckExpanded returns an error if a directory does not exist, and its path begins with what a shell would have
// removed or expanded. The node would found an empty cluster there, while its data are somewhere else.
func CheckExpanded(path string) error {
	if strings.IndexAny(path, `'"‘“„~$%`) != 0 {
		return nil
	}
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	return fmt.Errorf("the data directory %s does not exist, and would get this name literally: write its path "+
		"without quotation marks, ~ and variables, or begin it with ./ if you mean this name", path)
}
