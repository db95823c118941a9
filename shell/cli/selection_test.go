package cli

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// way is one way to name a cluster and a user.
type way struct {
	name string
	// rank is 2 for the command line, 1 for variables and 0 for the current login.
	rank  int
	apply func(w *world, s site)
}

// site is a cluster with a tenant, whose table t contains the name of the site.
type site struct{ name, address, token string }

func (s site) dsn() string { return "rsqld://" + s.token + "@" + s.address }

var ways = []way{
	{"DSN", 2, func(w *world, s site) { w.Args = append(w.Args, s.dsn()) }},
	{"flags", 2, func(w *world, s site) { w.Args = append(w.Args, "--addr", s.address, "--token", s.token) }},
	{"--login", 2, func(w *world, s site) { w.Args = append(w.Args, "--login", s.name) }},
	{"variables", 1, func(w *world, s site) {
		w.variables["RSQLD_ADDR"], w.variables["RSQLD_TOKEN"] = cmp.Or(w.variables["RSQLD_ADDR"], s.address), s.token
	}},
	{"DSN in RSQLD_ADDR", 1, func(w *world, s site) { w.variables["RSQLD_ADDR"] = s.dsn() }},
	{"RSQLD_LOGIN", 1, func(w *world, s site) { w.variables["RSQLD_LOGIN"] = s.name }},
	{"current login", 0, func(w *world, s site) {
		if err := w.logins.use(s.name); err != nil {
			panic(err)
		}
	}},
}

// TestSelection names one site in each way, and another one in each other way. The higher rank wins. A node's
// variable changes nothing.
func TestSelection(t *testing.T) {
	stored, a, b := logins(t.TempDir()), newOperator(t, 0), newOperator(t, 0)
	command := func(args ...string) *world {
		w := newWorld(args...)
		w.connect, w.logins, w.variables = connect, stored, map[string]string{"RSQLD_DATA": filepath.Dir(b.cluster.Credential())}
		return w
	}
	newSite := func(o operator, name string) site {
		o.withDatabases(name)
		token, _ := o.must(fmt.Sprintf("user add %s --role admin --database %[1]s", name))
		s := site{name, o.cluster.Address(1), strings.TrimSpace(token)}
		command("login", name, s.dsn()).output(t, 0)
		return s
	}
	mine := newSite(a, "mine")
	for _, other := range []site{newSite(a, "neighbour"), newSite(b, "distant")} {
		for _, first := range ways {
			for _, second := range ways {
				if second.rank >= first.rank {
					continue
				}
				for _, args := range [][]string{{"sql", "-c", "select quote(x) from t"}, {"dump"}} {
					w := command(args...)
					second.apply(w, other)
					first.apply(w, mine)
					if got := w.output(t, 0); !strings.Contains(got, "'mine'") {
						t.Errorf("%s with %s against %s of %s: %s", args[0], first.name, second.name, other.name, got)
					}
				}
			}
		}
	}

	command("user", "remove", "distant", "--login", "mine").expect(t, 1, "", "bound to the database")
	command("user", "set", "distant", "--role", "read").expect(t, 0, "", "the keys in RSQLD_DATA apply")
	w := command("login", "mine")
	w.variables = map[string]string{"RSQLD_ADDR": mine.address, "RSQLD_CRED": a.cluster.Credential()}
	w.expect(t, 0, "", "warning: the login mine had another address or user")
	command("logout").output(t, 0)
	mustContain(t, command("user", "list").output(t, 0), "distant") // the keys of the node are the last resort
}

func TestSelectionOfDatabase(t *testing.T) {
	o := newOperator(t, 0)
	o.withDatabases("a", "b")
	dsn := "rsqld://" + o.cluster.Address(1) + "/"
	for flags, variable := range map[string][2]string{dsn + "a": {"RSQLD_DATABASE", "b"}, "--database a": {"RSQLD_ADDR", dsn + "b"}} {
		w := o.command(`sql -c "select x from t" ` + flags)
		w.variables[variable[0]] = variable[1]
		w.expect(t, 0, "a\n", "")
	}
	o.command("sql --database a --database b"+readName).expect(t, 0, "b\n", "two values for --database")
	o.fails("dump --database a "+dsn+"b", 2, "give one of them")
}

// Another address replaces neither the user nor the database of RSQLD_ADDR.
func TestSelectionOfAddressAlone(t *testing.T) {
	o := newOperator(t, 0)
	o.withDatabases("a")
	token, _ := o.must("user add ann --database a")
	address := o.cluster.Address(1)
	for _, dsn := range []string{
		strings.TrimSpace(token) + "@" + address, address + "/a", address + "/a?cred=" + o.cluster.Credential(),
	} {
		w := o.command(`sql -c "select x from t" ` + address)
		w.variables = map[string]string{
			"RSQLD_ADDR": "rsqld://" + dsn, "RSQLD_DATA": filepath.Dir(o.cluster.Credential()),
		}
		w.expect(t, 0, "x\na\n", "")
	}
}

func TestAmbiguousCommands(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := os.Mkdir(defaultData, 0o700); err != nil {
		t.Fatal(err)
	}
	writeFile(t, dir, defaultCredential, "")
	restore := "archive restore file:///archive --yes "
	for _, c := range []struct{ variables, line, says string }{
		{"", restore + "--output=", "--output must not be empty"},
		{"", restore + "--data=", "--data must not be empty"},
		{"", "user add ann --output=", "--output must not be empty"},
		{"", "user add ann --disable", "does not apply"},
		{"", "user revoke ann --label a --label b", "give one --label"},
		{"", "nodes --login a --token b", "give one of them"},
		{"", "dump rsqld://a:4001 rsqld://b:4001", "give one of them"},
		{"TOKEN=", "nodes", "is empty"},
		{"ADDR=rsqld://db:4001?cred=admin.pem", "nodes --token=", "is empty"},
	} {
		t.Run(c.line, func(t *testing.T) {
			w := newWorld(strings.Fields(c.line)...)
			clear(w.variables)
			for variable := range strings.FieldsSeq(c.variables) {
				name, value, _ := strings.Cut(variable, "=")
				w.variables["RSQLD_"+name] = value
			}
			w.expect(t, 2, "", c.says)
		})
	}
}

func TestCredentialsOfOneRank(t *testing.T) {
	o := newOperator(t, 0)
	o.withDatabases("default", "a", "b")
	a, _ := o.must("user add a --database a")
	b, _ := o.must("user add b --database b")
	a, b = strings.TrimSpace(a), strings.TrimSpace(b)
	dsn, cred := "rsqld://"+a+"@"+o.cluster.Address(1), " --cred "+o.cluster.Credential()
	for flags, want := range map[string]string{
		"--token " + b + cred: "b\n", dsn + " --token " + b: "b\n", dsn + cred: "default\n",
	} {
		o.command("sql "+flags+readName).expect(t, 0, want, "note: the credential of --")
	}
	for token, want := range map[string]string{"": "default\n", b: "b\n"} {
		for address, says := range map[string]string{"": "note: the credential of RSQLD_", o.cluster.Address(1): ""} {
			w := o.command("sql " + address + readName)
			w.variables["RSQLD_ADDR"], w.variables["RSQLD_TOKEN"] = dsn, token
			w.expect(t, 0, want, says)
		}
	}

	data := filepath.Dir(o.cluster.Credential())
	o.must("user list --login missing --token " + a + " --data " + data)
	for line, code := range map[string]int{"user list": 0, "user list --token " + a: 1, "token list": 1} {
		w := o.command(line)
		w.variables["RSQLD_TOKEN"], w.variables["RSQLD_DATA"] = a, data
		w.output(t, code)
	}
}

// Scripts override the flags of wrappers, also with the default of a switch.
func TestOverriddenFlags(t *testing.T) {
	for _, c := range []struct{ line, sent, says string }{
		{"user set ann --role read --role admin", "user set ann role=admin", "two values for --role"},
		{"token list --learner=false", "token list", ""},
	} {
		w := newWorld(strings.Fields(c.line)...)
		mustContain(t, w.output(t, 0), c.says)
		if got := strings.Join(w.cluster.control, ";"); got != c.sent {
			t.Errorf("%s sends %q", c.line, got)
		}
	}
}

func TestNewDirectoryBesideAddress(t *testing.T) {
	w, data := newWorld(), filepath.Join(t.TempDir(), "new")
	w.variables["RSQLD_ADDR"], w.variables["RSQLD_DATA"] = "db:4001", data
	flags, _ := archiveCommand().flags()
	if err := fillFlags(flags, w.LookupEnv, false); err != nil || flags.Lookup("data").Value.String() != data {
		t.Errorf("the destination is %q: %v", flags.Lookup("data").Value, err)
	}
}

func TestTokenBesideLearner(t *testing.T) {
	for line, notes := range map[string]bool{"token": true, "token --learner": false, "token --learner=false": false} {
		w := newWorld(strings.Fields(line)...)
		w.variables["RSQLD_LEARNER"] = "true"
		if got := w.output(t, 0); strings.Contains(w.err.String(), "RSQLD_LEARNER") != notes {
			t.Errorf("%s prints %q", line, got)
		}
	}
}
