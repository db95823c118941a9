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
	strictFlag      = "refused by other actions"
)

// variablesFor declares the actions, separated by commas, that read the variables of some flags. Any other action
// ignores them, because they may be meant for another call. The empty action is the command without one.
func variablesFor(flags *pflag.FlagSet, actions string, names ...string) {
	for _, name := range names {
		annotate(flags, name, variableActions, strings.Split(actions, ",")...)
	}
}

// usedBy declares the actions that use some flags and their variables. Any other action warns of such a flag.
func usedBy(flags *pflag.FlagSet, actions string, names ...string) {
	variablesFor(flags, actions, names...)
	for _, name := range names {
		annotate(flags, name, flagActions, strings.Split(actions, ",")...)
	}
}

// onlyWith declares the actions that use some flags and their variables. Any other action refuses such a flag, so no
// release may have accepted it there.
func onlyWith(flags *pflag.FlagSet, actions string, names ...string) {
	usedBy(flags, actions, names...)
	for _, name := range names {
		annotate(flags, name, strictFlag)
	}
}

func annotate(flags *pflag.FlagSet, name, key string, values ...string) {
	if err := flags.SetAnnotation(name, key, values); err != nil {
		panic(err) // the command has no such flag
	}
}

// restrictFlags applies these declarations, before the environment has set any flag.
func (e *Environment) restrictFlags(c command, flags *pflag.FlagSet, args []string) (err error) {
	if len(args) == 0 || !slices.Contains(c.actions, args[0]) {
		return nil // the command reports it
	}
	flags.VisitAll(func(flag *pflag.Flag) {
		actions, restricted := flag.Annotations[flagActions]
		if restricted && flag.Changed && !slices.Contains(actions, args[0]) {
			users := cmp.Or(strings.Join(actions, ", "), "a new "+c.name)
			misplaced := usageError("--%s applies to %s, not to %s", flag.Name, users, args[0])
			if _, isStrict := flag.Annotations[strictFlag]; isStrict && flag.Value.String() != flag.DefValue {
				err = cmp.Or(err, misplaced)
			} else {
				e.warnf("%v", misplaced)
			}
		}
		if readers, has := flag.Annotations[variableActions]; has && !slices.Contains(readers, args[0]) {
			withoutVariables(flags, flag.Name)
		}
	})
	return err
}
