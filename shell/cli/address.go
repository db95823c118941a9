package cli

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

// addressUsage describes the argument that replaces --addr.
const addressUsage = "[HOST:PORT|DSN]"

// sharesAddress reports whether a client command leaves its address argument to arguments. The others take it themselves, also
// without a port.
func (c command) sharesAddress(flags *pflag.FlagSet) bool {
	return flags.Lookup("addr") != nil && c.args != addressUsage
}

// arguments returns the arguments of a command after its flags were parsed. An address among those of a client command sets
// --addr instead, unless the command line has this flag.
func (c command) arguments(flags *pflag.FlagSet) ([]string, error) {
	args := slices.Clone(flags.Args())
	if i := slices.IndexFunc(args, isAddress); i >= 0 && c.sharesAddress(flags) && !flags.Changed("addr") {
		if err := flags.Set("addr", args[i]); err != nil {
			return nil, err
		}
		args = slices.Delete(args, i, i+1)
	}
	return args, nil
}

// isAddress reports whether an argument is a data source name or a list of HOST:PORT. Existing files, settings, and names that
// end with a time of day are not.
func isAddress(arg string) bool {
	if strings.HasPrefix(arg, "rsqld://") {
		return true
	}
	for address := range strings.SplitSeq(arg, ",") {
		host, port, err := net.SplitHostPort(address)
		if err != nil || strings.ContainsAny(host, `/\= `) {
			return false
		}
		if number, err := strconv.ParseUint(port, 10, 16); err != nil || number < 60 {
			return false
		}
	}
	return !isFile(arg)
}
