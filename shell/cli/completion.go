package cli

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"
)

var completionShells = []string{"bash", "zsh", "fish"}

func completionCommand() command {
	return command{
		name: "completion", args: "ACTION", most: 1, actions: completionShells, summary: "print a script with which a shell completes commands, actions and flags",
		define: func(*pflag.FlagSet) action {
			return func(_ context.Context, e *Environment, args []string) error {
				if err := checkAction(args, "rsqld completion bash|zsh|fish", completionShells); err != nil {
					return err
				}
				script := map[string]func() string{"bash": bashCompletion, "zsh": zshCompletion, "fish": fishCompletion}[args[0]]
				_, err := io.WriteString(e.Stdout, script())
				return err
			}
		},
	}
}

// completions returns the words that may follow the name of a command, and its flags.
func (c command) completions() (words, flagNames []string) {
	flags, _ := c.flags()
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			flagNames = append(flagNames, "--"+f.Name)
		}
	})
	if c.name == "help" {
		return commandNames(), flagNames
	}
	return c.actions, flagNames
}

// completionCases returns the statement of bash and zsh that sets the variables actions and flags for the variable command.
func completionCases() string {
	var b strings.Builder
	b.WriteString("  case $command in\n")
	for _, c := range commands() {
		words, flags := c.completions()
		pattern := c.name
		if c.name == "start" {
			pattern += "|-*"
		}
		fmt.Fprintf(&b, "    %s) actions='%s' flags='%s' ;;\n", pattern, strings.Join(words, " "), strings.Join(flags, " "))
	}
	return b.String() + "  esac\n"
}

func bashCompletion() string {
	return `_rsqld() {
  local command=${COMP_WORDS[1]} word=${COMP_WORDS[COMP_CWORD]} actions= flags= offered=
` + completionCases() + `  if [[ $word == -* ]]; then offered=$flags
  elif ((COMP_CWORD == 1)); then offered='` + strings.Join(commandNames(), " ") + `'
  elif ((COMP_CWORD == 2)); then offered=$actions
  fi
  COMPREPLY=($(compgen -W "$offered" -- "$word"))
}
complete -o default -F _rsqld rsqld
`
}

func zshCompletion() string {
	return `#compdef rsqld
_rsqld() {
  local command=$words[2] word=$words[CURRENT] actions= flags= offered=
` + completionCases() + `  if [[ $word == -* ]]; then offered=$flags
  elif ((CURRENT == 2)); then offered='` + strings.Join(commandNames(), " ") + `'
  elif ((CURRENT == 3)); then offered=$actions
  fi
  compadd -- ${=offered} || _files
}
if [[ $funcstack[1] == _rsqld ]]; then _rsqld; else compdef _rsqld rsqld; fi
`
}

func fishCompletion() string {
	var b strings.Builder
	b.WriteString("function __rsqld_in\n  set -l words (commandline -opc)\n  test \"$words[2]\" = $argv[1]\nend\n")
	quote := strings.NewReplacer(`\`, `\\`, `'`, `\'`)
	for _, c := range commands() {
		fmt.Fprintf(&b, "complete -c rsqld -n 'test (count (commandline -opc)) = 1' -f -a %s -d '%s'\n", c.name, quote.Replace(c.summary))
		words, flags := c.completions()
		if words != nil {
			fmt.Fprintf(&b, "complete -c rsqld -n '__rsqld_in %s; and test (count (commandline -opc)) = 2' -f -a '%s'\n", c.name, strings.Join(words, " "))
		}
		if flags != nil {
			fmt.Fprintf(&b, "complete -c rsqld -n '__rsqld_in %s'%s\n", c.name, strings.ReplaceAll(" "+strings.Join(flags, " "), " --", " -l "))
		}
	}
	return b.String()
}
