package cli

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db"
)

// TestNormalize proves that long flags with a single dash are converted, and that other arguments are not changed.
func TestNormalize(t *testing.T) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.StringP("command", "c", "", "")
	flags.String("join", "", "")
	flags.Bool("learner", false, "")
	for in, want := range map[string]string{
		"-join a":                 "--join a",
		"--join a":                "--join a",
		"-join=a -learner":        "--join=a --learner",
		"-learner -join a":        "--learner --join a",
		"-c -join":                "-c -join",
		"-c=x -join y":            "-c=x --join y",
		"-cselect":                "-cselect",
		"-command x":              "--command x",
		"--command -join -join a": "--command -join --join a",
		"-jion a":                 "--jion a",
		"-h":                      "-h",
		"- -- -join":              "- -- -join",
	} {
		if got := strings.Join(normalize(flags, strings.Fields(in)), " "); got != want {
			t.Errorf("%q becomes %q, want %q", in, got, want)
		}
	}
}

// startedWith runs start and returns the configuration with which a node would be opened.
func startedWith(w *world) (config db.Config) {
	w.open = func(_ context.Context, c db.Config) (node, error) {
		config = c
		return nil, errors.New("no node today")
	}
	w.run()
	return config
}

// TestPrecedence proves that the command line takes precedence over the environment, the environment over the
// configuration file, and the file over the defaults.
func TestPrecedence(t *testing.T) {
	content := "# a node\n\ndata = from-file\nlisten = 127.0.0.1:5001\nname = \" n 9 \"\nset = a=1\nset = b=2\nlearner = true\njoin=x:1,y:2\n"
	path := writeFile(t, t.TempDir(), "rsqld.conf", content)
	w := newWorld("--config", path, "-data", "from-flag")
	w.variables["RSQLD_DATA"], w.variables["RSQLD_LISTEN"] = "from-env", "127.0.0.1:6001"
	config := startedWith(w)
	want := db.Config{TokenWait: tokenWait, Data: "from-flag", Listen: "127.0.0.1:6001", Name: " n 9 ", Learner: true, Join: []string{"x:1", "y:2"},
		Settings: map[string]string{"a": "1", "b": "2"}, SlowStatement: defaultSlow}
	config.Logger = nil
	if !reflect.DeepEqual(config, want) {
		t.Errorf("the node gets %+v, want %+v", config, want)
	}
	config = startedWith(newWorld())
	if config.Data != "./rsqld-data" || config.Listen != "" {
		t.Errorf("the defaults are %+v", config)
	}
	w = newWorld("start")
	w.variables["RSQLD_CONFIG"], w.variables["RSQLD_SET"] = path, "c=3,d=4"
	config = startedWith(w)
	if want := map[string]string{"c": "3", "d": "4"}; !reflect.DeepEqual(config.Settings, want) || config.Data != "from-file" {
		t.Errorf("with RSQLD_CONFIG and RSQLD_SET the node gets %+v", config)
	}
}

// TestConfigErrors proves that the error of each mistake in a configuration file contains the line.
func TestConfigErrors(t *testing.T) {
	for content, want := range map[string]string{
		"data = x\nlissten = y\n":  `:2: unknown key "lissten"; did you mean "listen"?`,
		"zebra = 1\n":              `:1: unknown key "zebra"`,
		"config = other\n":         `:1: unknown key "config"`,
		"data\n":                   `:1: "data" is not of the form key = value`,
		"= x\n":                    `:1: "= x" is not of the form key = value`,
		"name = \"x\n":             `:1: the value of name has no closing quotation mark`,
		"name = \"\n":              `:1: the value of name has no closing quotation mark`,
		"learner = perhaps\n":      `:1: invalid argument "perhaps" for "--learner" flag`,
		"log-level = loud\n":       `use one of debug, info, warn, error`,
		strings.Repeat("x", 2<<20): `the file is too large`,
	} {
		path := writeFile(t, t.TempDir(), "rsqld.conf", content)
		newWorld("--config", path).expect(t, 2, "", want)
	}
	newWorld("--config", "no/such/file").expect(t, 2, "", "reading the configuration: open no/such/file")
}

// FuzzConfig proves that any configuration file returns settings or an error.
func FuzzConfig(f *testing.F) {
	f.Add("a = b\n#c\n\nd=\"e\"\n")
	f.Fuzz(func(t *testing.T, content string) {
		settings, err := parseConfig(content)
		for _, s := range settings {
			if err == nil && s.key == "" {
				t.Fatalf("%q has a setting without a key", content)
			}
		}
	})
}

// TestMistakes proves that each mistake prints one line and returns exit code 2.
func TestMistakes(t *testing.T) {
	for args, want := range map[string]string{
		"--jion x":                        "rsqld: unknown flag --jion; did you mean --join?\n",
		"-jion x":                         "rsqld: unknown flag --jion; did you mean --join?\n",
		"start --zzzzzzzz":                "rsqld: unknown flag --zzzzzzzz; rsqld help start lists the flags\n",
		"sql -x":                          "rsqld sql: unknown flag -x; rsqld help sql lists the flags\n",
		"sql --formt csv":                 "rsqld sql: unknown flag --formt; did you mean --format?\n",
		"sql --format cvs":                "use one of box, column, csv",
		"sql --level weak":                "use one of local, session, linearizable, strong",
		"sql a b":                         "rsqld sql: unexpected argument \"b\"; use -c to run SQL\n",
		"sql vacuum;":                     "use -c to run SQL",
		"set":                             "usage: rsqld set NAME=VALUE",
		"sql -c":                          "flag needs an argument: 'c' in -c",
		"strat":                           "rsqld: unknown command \"strat\"; did you mean start?\n",
		"frobnicate":                      "rsqld: unknown command \"frobnicate\"; rsqld help lists the commands\n",
		"help strat":                      "rsqld help: unknown command \"strat\"; did you mean start?\n",
		"promote":                         "rsqld promote: no node given; usage: rsqld promote ID|NAME; rsqld nodes lists them\n",
		"remove":                          "no node given",
		"init":                            "usage: rsqld init HOST[:PORT]",
		"init a:1":                        "no join secret",
		"nodes x":                         "unexpected argument \"x\"",
		"--set x":                         "rsqld: --set \"x\" is not of the form KEY=VALUE\n",
		"--http 80":                       "is neither HOST:PORT nor off",
		"demo x":                          "rsqld demo: \"x\" is neither a number of nodes nor a file; SQL is read from standard input, and a program follows --\n",
		"demo 0":                          "a demo has 1 to 9 nodes",
		"demo 8 --learners 2":             "a demo has 1 to 9 nodes including learners, not 8 and 2",
		"bench --clients 0":               "--clients 0 is not from 1 to 1000",
		"bench --batch 0":                 "--batch 0 is not from 1 to 10000",
		"bench --txlock immediate":        "--txlock applies only to the workloads tx, create and tpcb",
		"bench --workload tpcb --batch 2": "--batch does not apply to the workload tpcb",
		"bench --duration 0s":             "--duration 0s is not positive",
		"bench --workload queue":          "use one of write, read, mixed, bulk, tx",
		"start --learner=perhaps":         "invalid argument",
		"start --log-format yaml":         "use one of text, json",
		"start 127.0.0.1:1":               "unexpected argument",
		"health --raedy":                  "did you mean --ready?",
		"ca":                              "usage: rsqld ca rotate [--finish [--force]]",
		"ca rotat":                        "usage: rsqld ca rotate [--finish [--force]]",
		"transfer 1 2":                    "unexpected argument \"2\"",
		"token --lerner":                  "did you mean --learner?",
		"new.sqlite":                      "rsqld: there is no file \"new.sqlite\"; rsqld demo opens a shell with an empty database\n",
		"sql flags_test.go":               "rsqld sql: flags_test.go is a file: rsqld flags_test.go opens a copy of it, and rsqld restore flags_test.go loads it into a cluster\n",
		"frobnicate x":                    "unknown command \"frobnicate\"",
	} {
		t.Run(args, func(t *testing.T) {
			w := newWorld(strings.Fields(args)...)
			w.expect(t, 2, "", want)
			if said := w.err.String(); strings.Count(said, "\n") != 1 {
				t.Errorf("more than one line is printed: %q", said)
			}
		})
	}
	w := newWorld("start")
	w.variables["RSQLD_LOG_LEVEL"] = "loud"
	w.expect(t, 2, "", "rsqld: the environment variable RSQLD_LOG_LEVEL is \"loud\", which --log-level does not take: use one of debug")
}

// A size is a number of bytes with an optional unit. Anything else is refused, and the value remains.
func TestByteSize(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "1000": 1000, "1.5GB": 3 << 29, "512MB": 512 << 20, "512 mb": 512 << 20, "2GiB": 2 << 30, "64k": 64 << 10, "1T": 1 << 40,
	} {
		var size byteSize
		if err := size.Set(text); err != nil || int64(size) != want {
			t.Errorf("%q: got %d, error %v, want %d", text, size, err, want)
		}
	}
	for _, text := range []string{"", "MB", "-1", "1,5GB", "5XB", "9000000T", "1 2"} {
		size := byteSize(7)
		if err := size.Set(text); err == nil || size != 7 {
			t.Errorf("%q: got %d, want an error", text, size)
		}
	}
}
