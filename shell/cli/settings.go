package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/shell/repl"
)

func printSettings(w io.Writer) {
	fmt.Fprint(w, "\nsettings with their defaults, which an empty value restores:\n")
	for _, s := range engine.DescribeSettings() {
		fmt.Fprintf(w, "  %s=%s (%s)\n", s.Name, s.Default, s.Values)
		for line := range strings.Lines(repl.Wrap(s.Meaning, 100) + "\n") {
			fmt.Fprint(w, "      ", strings.TrimLeft(line, " "))
		}
	}
}
