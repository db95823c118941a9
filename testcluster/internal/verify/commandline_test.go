//go:build verify

package verify

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/release"
)

var (
	commandLine = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*)  `)
	// flagLines matches the short name, the name, the kind and the description of a flag.
	flagLines = regexp.MustCompile(`(?m)^  (?:(-\w), |    )(--[a-z0-9-]+)(?: (\S+))?  +(.*(?:\n {8,}.*)*)`)
	choices   = regexp.MustCompile(`: ((?:[\w-]+, )+[\w-]+)`)
	// samples contains a value for each kind of flag that does not accept a number.
	samples = map[string]string{"DURATION": "90s", "duration": "90s", "SIZE": "256MB", "off": "off"}
	// consents are the flags that permit a loss. No variable sets them, for which the changelog has a step.
	consents = []string{"--yes", "--force", "--skip", "--accept-loss"}
)

// option is a flag as the help of a command describes it.
type option struct{ short, name, kind, description string }

func options(t *testing.T, rsqld, command string) (found []option) {
	t.Helper()
	help, err := release.Run(scratch, rsqld, "help", command)
	check(t, err)
	for _, match := range flagLines.FindAllStringSubmatch(help, -1) {
		found = append(found, option{match[1], match[2], match[3], strings.Join(strings.Fields(match[4]), " ")})
	}
	return found
}

// uses returns arguments with each name of a flag, and with each of its choices.
func (o option) uses() (uses [][]string) {
	values := []string{cmp.Or(samples[o.kind], "3")}
	if match := choices.FindStringSubmatch(o.description); o.kind == "word" && match != nil {
		values = strings.Split(match[1], ", ")
	}
	for _, name := range strings.Fields(o.short + " " + o.name) {
		for _, value := range values {
			if o.kind == "" {
				uses = append(uses, []string{name})
			} else {
				uses = append(uses, []string{name, value})
			}
		}
	}
	return uses
}

// TestCommandLine proves that the commands, flags and environment variables of a release are accepted. No command is executed.
func TestCommandLine(t *testing.T) {
	forPrevious(t, func(t *testing.T, old, current programs) {
		help, err := release.Run(scratch, old.rsqld, "help")
		check(t, err)
		variables, flags := 0, []string{}
		for _, match := range commandLine.FindAllStringSubmatch(help, -1) {
			command := match[1]
			offered := options(t, current.rsqld, command)
			if parse(current.rsqld, command, "--no-such-flag") == nil {
				t.Fatalf("%s --help ignores wrong flags, so this test proves nothing", command)
			}
			for _, o := range options(t, old.rsqld, command) {
				flags = append(flags, command+" "+o.name)
				// Another name of a flag would not be sufficient, because the name determines the variable.
				if !slices.ContainsFunc(offered, func(other option) bool { return other.name == o.name }) {
					t.Errorf("rsqld %s has no flag %s", command, o.name)
					continue
				}
				for _, use := range o.uses() {
					if err := parse(current.rsqld, command, use...); err != nil {
						t.Errorf("%v(the release returns %v)", err, parse(old.rsqld, command, use...))
					}
				}
				if variable := o.variable(); refusesVariable(old.rsqld, command, variable) {
					variables++
					if reads := refusesVariable(current.rsqld, command, variable); reads == slices.Contains(consents, o.name) {
						t.Errorf("rsqld %s reads %s: %t", command, variable, reads)
					}
				}
			}
		}
		if len(flags) < 100 || variables < 30 {
			t.Errorf("the help has only %d flags and %d variables", len(flags), variables)
		}
		features := map[string]bool{
			"database --max-size": old.Databases, "start --archive-key": old.ArchiveKey,
			"backup --all": old.BackupAll, "login --use": old.Logins, "sql --journal": old.Journals,
		}
		for flag, has := range features {
			if slices.Contains(flags, flag) != has {
				t.Errorf("the help and release.All disagree about %s", flag)
			}
		}
	})
}

// parse lets a program read flags. With --help it does nothing else.
func parse(rsqld, command string, flags ...string) error {
	_, err := release.Run(scratch, rsqld, slices.Concat([]string{command}, flags, []string{"--help"})...)
	return err
}

func (o option) variable() string {
	return "RSQLD_" + strings.ToUpper(strings.ReplaceAll(o.name[2:], "-", "_"))
}

// refusesVariable reports whether a command refuses a malformed value of a variable, which proves that it reads the variable.
// Otherwise the command ends because it has too many arguments.
func refusesVariable(rsqld, command, variable string) bool {
	_, err := execute(scratch, []string{variable + "=?"}, rsqld, append([]string{command}, slices.Repeat([]string{"x"}, 100)...)...)
	return err != nil && strings.Contains(err.Error(), "variable "+variable+" is")
}
