package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// The annotations of a flag that only some actions of its command use.
const (
	flagActions     = "actions"
	variableActions = "actions of the variable"
)

// onlyWith declares the actions, separated by commas, that use some flags. Any other action refuses such a flag, and
// ignores its variable, which may be meant for another call. The empty action is the command without one.
func onlyWith(flags *pflag.FlagSet, actions string, names ...string) {
	for _, name := range names {
		annotate(flags, name, flagActions, strings.Split(actions, ",")...)
		annotate(flags, name, variableActions, strings.Split(actions, ",")...)
	}
}

func annotate(flags *pflag.FlagSet, name, key string, values ...string) {
	if err := flags.SetAnnotation(name, key, values); err != nil {
		panic(err) // the command has no such flag
	}
}

// restrictFlags applies the declarations of onlyWith, before the environment has set any flag.
func (c command) restrictFlags(flags *pflag.FlagSet, args []string) (err error) {
	if len(args) == 0 || !slices.Contains(c.actions, args[0]) {
		return nil // the command reports it
	}
	flags.VisitAll(func(flag *pflag.Flag) {
		actions, restricted := flag.Annotations[flagActions]
		if restricted && flag.Changed && !slices.Contains(actions, args[0]) {
			users := cmp.Or(strings.Join(actions, ", "), "a new "+c.name)
			err = cmp.Or(err, usageError("--%s applies to %s, not to %s", flag.Name, users, args[0]))
		}
		if restricted && !slices.Contains(flag.Annotations[variableActions], args[0]) {
			withoutVariables(flags, flag.Name)
		}
	})
	return err
}
