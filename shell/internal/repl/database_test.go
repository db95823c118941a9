package repl

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster"
)

// databaseShell returns a shell at a real node, and its output.
func databaseShell(t *testing.T, c *testcluster.Cluster, config driver.Config) (*Shell, *transcript) {
	t.Helper()
	open := func(ctx context.Context, name string) (Client, error) {
		config.Addresses, config.Database = []string{c.Address(1)}, name
		connector, err := driver.NewConnector(config)
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { connector.Close() })
		conn, err := connector.Open(ctx)
		return Session{conn}, err
	}
	client, err := open(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	out := &transcript{}
	return newShell(t, Options{Client: client, Open: open, Mode: "list", Stdout: out, Stderr: &marked{to: out}}), out
}

// A user's shell follows .use with its prompt, completion and hints, and outlives its database.
func TestDatabasesAtPrompt(t *testing.T) {
	c, err := testcluster.Start(t.Context(), testcluster.Config{Nodes: 1, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	admin := driver.Config{Credential: c.Credential()}
	shell, out := databaseShell(t, c, admin)
	// enter types lines, and returns the output, which must contain the parts in this order.
	enter := func(lines string, parts ...string) string {
		t.Helper()
		out.Reset()
		shell.Confirm = nil
		if err := shell.Interact(t.Context(), &typist{lines: append(strings.Split(lines, "\n"), "^D"), out: out}); err != nil {
			t.Fatal(err)
		}
		rest := out.String()
		for _, part := range parts {
			var found bool
			if _, rest, found = strings.Cut(rest, part); !found {
				t.Errorf("%q is missing in\n%s", part, out)
				break
			}
		}
		return out.String()
	}
	completes := func(line string, want ...string) {
		t.Helper()
		if _, got, _ := shell.Complete(line, len(line)); !slices.Equal(got, want) {
			t.Errorf("%q is completed by %q, want %q", line, got, want)
		}
	}

	enter("create table zebra(x);\ncreate database shop;\n.database create shed --max-size=1GB\nshow databases;\n.dump",
		"default|0|", "shed|", "|1073741824|", "shop|", "not shed, shop: select one with .use NAME")
	completes("select * from z", "zebra")
	completes(".use sh", "shed", "shop")
	completes(".database d", "drop")
	completes(".database drop sho", "shop")
	enter(".changes on\ninsert into zebra values(1);\n.use shop\n.show", "total_changes: 1", "rsqld:shop> .show", "database: shop")
	completes("select * from z")
	enter("create table zulu(x);\nbegin;\ninsert into zulu values(1);\ncommit;\nselect * from zuul;", "rsqld:shop*> insert", "total_changes: 1\n", "did you mean zulu?")
	enter(".import "+writeFile(t, t.TempDir(), "f.csv", "x\n2\n")+" zulu\n.dump", "VALUES(1,1)", "VALUES(2,", "dumped database shop as of")

	enter(".user add eve\n.user add eve role=admin", "error: ", "binds no user", "error: ", "binds no user")
	enter(".user add bob --database shop --role read --ttl 90d\n.user set bob --disable\n.token --ttl 7d --learner\n.user list", "\nbob|read|")
	enter(".user set bob disabled=yes\n.user set bob --disable --enable\n.user token bob ttl=0d\n.user token bob credential=cert",
		"true or false", "two values", "duration above zero", "certificate or token")
	if said := enter(".user remove bob\n.user list"); strings.Contains(said, "eve|") {
		t.Errorf("the refused user exists:\n%s", said)
	}
	_, token, _ := strings.Cut(enter(".user add ann database=shop"), "database=shop\n")
	adminShell, adminOut := shell, out
	shell, out = databaseShell(t, c, driver.Config{Token: strings.Fields(token)[0]})
	if said := enter(".tables\n.schema\n.databases\n.dump\n.show", "rsqld:shop> .tables\nzulu\n"); strings.Contains(said, "error") || strings.Contains(said, "shed") {
		t.Errorf("a bound user sees\n%s", said)
	}
	completes(".use sh", "shop")
	enter(".database drop shop --yes", "error: ", "to drop a database, a user needs")
	shell, out = adminShell, adminOut

	other, _ := databaseShell(t, c, admin)
	enter("begin concurrent;\ninsert into zulu values(3);", "rsqld:shop*> ^D")
	if err := runScript(t, other, ".database drop shop --yes"); err != nil {
		t.Fatal(err)
	}
	enter("select 1;\nrollback;\nselect 1;", "2> error: ", "rsqld:shop> select 1;\n2> error: ", "dropped", ".use NAME selects one")
	completes(".use sh", "shed")
	enter(".databases\n.database create shop\n.use shop\n.tables", "shed|", "(there are none)")
	enter(".database drop shop\ny\n.use default\n.tables", "drop database shop? [y/N] y", "this was the database of the shell", "rsqld> .tables\nzebra")
}

func TestDatabaseOrder(t *testing.T) {
	for line, want := range map[string]string{
		"":                                   "{list  {0  0} false} <nil>",
		"create --max-size 1KB a":            "{create a {1024  0} false} <nil>",
		"drop --yes a":                       "{drop a {0  0} true} <nil>",
		"create a --from b":                  "{create a {0 b 0} false} <nil>",
		"create a --from=b --from=c":         "usage:",
		"limit a off":                        "{limit a {0  0} false} <nil>",
		"create a --max-size":                "usage:",
		"create a --max-size=1 --max-size=2": "usage:",
		"create a --yes":                     "usage:",
		"create if not exists":               "usage:",
		"limit a":                            "usage:",
		"list a":                             "usage:",
		"limit a 0":                          "neither a positive size",
		"dorp a":                             "did you mean drop?",
		"drop A":                             "did you mean a?",
	} {
		if got := fmt.Sprint(parseDatabaseOrder(strings.Fields(line))); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", line, got, want)
		}
	}
}

func TestSomeNames(t *testing.T) {
	if got := SomeNames(slices.Repeat([]string{"a"}, 1010)); got != "a, a, a, a, a, a, a, a, a, a and 1,000 more" {
		t.Error(got)
	}
}
