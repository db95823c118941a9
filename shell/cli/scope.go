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

// variablesFor declares the actions, separated by commas, that read the variables of some flags. Any other action
// ignores them, because they may be meant for another call. The empty action is the command without one.
func variablesFor(flags *pflag.FlagSet, actions string, names ...string) {
	for _, name := range names {
		annotate(flags, name, variableActions, strings.Split(actions, ",")...)
	}
}

// onlyWith declares the actions that use some flags and their variables. Any other action refuses such a flag.
func onlyWith(flags *pflag.FlagSet, actions string, names ...string) {
	variablesFor(flags, actions, names...)
	for _, name := range names {
		annotate(flags, name, flagActions, strings.Split(actions, ",")...)
	}
}

func annotate(flags *pflag.FlagSet, name, key string, values ...string) {
	if err := flags.SetAnnotation(name, key, values); err != nil {
		panic(err) // the command has no such flag
	}
}

// restrictFlags applies these declarations, before the environment has set any flag.
func restrictFlags(c command, flags *pflag.FlagSet, args []string) (err error) {
	if len(args) == 0 || !slices.Contains(c.actions, args[0]) {
		return nil // the command reports it
	}
	flags.VisitAll(func(flag *pflag.Flag) {
		actions, restricted := flag.Annotations[flagActions]
		isDefault := flag.Value.Type() == "bool" && flag.Value.String() == flag.DefValue // as in --learner=false
		if restricted && flag.Changed && !isDefault && !slices.Contains(actions, args[0]) {
			users := cmp.Or(strings.Join(actions, ", "), "a new "+c.name)
			err = cmp.Or(err, usageError("--%s applies to %s, not to %s", flag.Name, users, args[0]))
		}
		if readers, has := flag.Annotations[variableActions]; has && !slices.Contains(readers, args[0]) {
			withoutVariables(flags, flag.Name)
		}
	})
	return err
}
