package cli

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// ofKubernetes matches the variables that Kubernetes sets for each service, such as one with the name rsqld-archive.
var ofKubernetes = regexp.MustCompile(`_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT(_\d+_\w+)?)$`)

// refuseArchiveVariables refuses a variable for the archive of a node that sets no flag. A node would otherwise run
// without an archive or without its encryption, and look healthy. environ has the form of os.Environ.
func refuseArchiveVariables(flags *pflag.FlagSet, environ []string) error {
	prefix := variableName("archive")
	var known []string
	flags.VisitAll(func(flag *pflag.Flag) {
		if name := variableName(flag.Name); strings.HasPrefix(name, prefix) {
			known = append(known, name)
		}
	})
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		if strings.HasPrefix(name, prefix) && value != "" && !slices.Contains(known, name) &&
			!ofKubernetes.MatchString(name) {
			return usageError("unknown variable %s: rename or unset it; the archive has %s, and reads a key from "+
				"a file with %s=@FILE", name, strings.Join(known, ", "), variableName("archive-key"))
		}
	}
	return nil
}

// decisive contains the flags of single actions whose defaults grant, print or replace more than any value does.
var decisive = []string{"role", "ttl", "time", "output"}

// refuseEmptyVariables refuses an empty variable of such a flag. Like an empty flag, it usually comes from another
// variable that a script has not set.
func refuseEmptyVariables(flags *pflag.FlagSet, lookup func(string) (string, bool)) error {
	for _, name := range decisive {
		flag := flags.Lookup(name)
		if flag == nil || flag.Changed {
			continue
		}
		variable, has := variableOf(flag)
		if value, isSet := lookup(variable); has && isSet && value == "" {
			return usageError("%s must not be empty: give it a value, or unset it", variable)
		}
	}
	return nil
}
