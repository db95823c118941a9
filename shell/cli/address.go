package cli

import (
	"net"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

// addressUsage describes the argument that replaces --addr.
const addressUsage = "[HOST:PORT|DSN]"

// sharesAddress reports whether a client command has other arguments than the address, which then needs a port.
func (c command) sharesAddress(flags *pflag.FlagSet) bool {
	return isClient(flags) && c.args != addressUsage
}

// arguments returns the arguments of a command after its flags were parsed. An address among those of a client command
// sets --addr instead. After that flag, an argument that only looks like HOST:PORT is the name of a file.
func (e *Environment) arguments(c command, flags *pflag.FlagSet) (args []string, err error) {
	for i, arg := range flags.Args() {
		selects := isAddress(arg) && (!flags.Changed("addr") || strings.HasPrefix(arg, "rsqld://"))
		if c.args == addressUsage && i == 0 {
			selects = arg != "" && !strings.ContainsAny(arg, " ;") && !isFile(arg)
		}
		if !selects || !isClient(flags) {
			args = append(args, arg)
			continue
		}
		address := flags.Lookup("addr")
		if c.sharesAddress(flags) && address.Changed && address.Value.String() != arg {
			return nil, usageError("the command line has two addresses: give one of them")
		}
		if err := e.setFlag(flags, address, arg); err != nil {
			return nil, asUsage(err)
		}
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
