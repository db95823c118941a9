package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db"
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

// flagWords yields the flags of a command that take one of several words, with these words.
func (c command) flagWords(yield func(name, words string) bool) {
	flags, _ := c.flags()
	more := true
	flags.VisitAll(func(f *pflag.Flag) {
		if value, is := f.Value.(*choice); is {
			more = more && yield(f.Name, strings.Join(value.words, " "))
		} else if f.Name == "set" {
			more = more && yield(f.Name, settingWords())
		}
	})
}

// settingWords returns the beginnings of the arguments of set.
func settingWords() string {
	var words []string
	for _, s := range db.DescribeSettings() {
		if !s.OfDatabase {
			words = append(words, s.Name+"=")
		}
	}
	return strings.Join(words, " ")
}

// completionOffer returns the statements of bash and zsh that set the variable offered. They read command, word, its
// position, and previous, which is the word or the flag before it.
func completionOffer() string {
	var commandCases, valueCases strings.Builder
	for _, c := range commands() {
		words, flags := c.completions()
		fmt.Fprintf(&commandCases, "    %s) actions='%s' flags='%s' ;;\n",
			c.name, strings.Join(words, " "), strings.Join(flags, " "))
		for name, words := range c.flagWords {
			fmt.Fprintf(&valueCases, "    %s--%s) offered='%s' ;;\n", c.name, name, words)
		}
	}
	return `  local actions= flags= offered=
  [[ $command == -* ]] && command=start
  case $command in
` + commandCases.String() + `  esac
  if [[ $word == -* ]]; then offered=$flags
  elif [[ $previous == -* ]]; then case $command$previous in
` + valueCases.String() + `  esac
  elif ((position == 1)); then offered='` + strings.Join(commandNames(), " ") + `'
  elif [[ $command == set ]]; then offered='` + settingWords() + `'
  elif ((position == 2)); then offered=$actions
  fi
`
}

// bashCompletion joins again what bash has split at = and @.
func bashCompletion() string {
	return `_rsqld() {
  local command=${COMP_WORDS[1]} position=$COMP_CWORD
  local word=${COMP_WORDS[position]} previous=${COMP_WORDS[position-1]}
  [[ $previous == *@ ]] && word=@$word
  word=${word#=}
  [[ $previous == = ]] && previous=${COMP_WORDS[position-2]}
  if [[ $word == @* ]]; then
    local IFS=$'\n'
    COMPREPLY=($(compgen -P @ -f -- "${word#@}"))
    [[ -d ${COMPREPLY#@} ]] && COMPREPLY+=/ && compopt -o nospace 2>/dev/null
    return 0
  fi
` + completionOffer() + `  COMPREPLY=($(compgen -W "$offered" -- "$word"))
  [[ $COMPREPLY == *= ]] && compopt -o nospace 2>/dev/null
  return 0
}
complete -o default -F _rsqld rsqld
`
}

func zshCompletion() string {
	return `#compdef rsqld
_rsqld() {
  local command=$words[2] position=$((CURRENT-1)) word=$words[CURRENT] previous=$words[CURRENT-1]
  if compset -P 1 '--*='; then previous=${word%%=*} word=${word#*=}; fi
  if compset -P @; then _files; return; fi
` + completionOffer() + `  if [[ $offered == *= ]]; then compadd -S '' -- ${=offered}; else compadd -- ${=offered} || _files; fi
}
if [[ $funcstack[1] == _rsqld ]]; then _rsqld; else compdef _rsqld rsqld; fi
`
}

func fishCompletion() string {
	var b strings.Builder
	b.WriteString(`function __rsqld_in
  set -l words (commandline -opc) start
  string match -q -- '-*' $words[2]; and set words[2] start
  test "$words[2]" = $argv[1]
end
complete -c rsqld -n 'string match -q -- "@*" (commandline -ct)' -f \
  -a '@(__fish_complete_path (string sub -s 2 -- (commandline -ct)))'
complete -c rsqld -n '__rsqld_in set' -a '` + settingWords() + "'\n")
	quote := strings.NewReplacer(`\`, `\\`, `'`, `\'`)
	for _, c := range commands() {
		fmt.Fprintf(&b, "complete -c rsqld -n 'test (count (commandline -opc)) = 1' -f -a %s -d '%s'\n", c.name, quote.Replace(c.summary))
		words, flags := c.completions()
		if words != nil {
			fmt.Fprintf(&b, "complete -c rsqld -n '__rsqld_in %s; and test (count (commandline -opc)) = 2' -f -a '%s'\n", c.name, strings.Join(words, " "))
		}
		for name, words := range c.flagWords {
			fmt.Fprintf(&b, "complete -c rsqld -n '__rsqld_in %s' -l %s -x -a '%s'\n", c.name, name, words)
			flags = slices.DeleteFunc(flags, func(flag string) bool { return flag == "--"+name })
		}
		if len(flags) > 0 {
			fmt.Fprintf(&b, "complete -c rsqld -n '__rsqld_in %s'%s\n", c.name, strings.ReplaceAll(" "+strings.Join(flags, " "), " --", " -l "))
		}
	}
	return b.String()
}
