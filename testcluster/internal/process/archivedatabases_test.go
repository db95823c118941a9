package process

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// operator runs commands, and ends the test unless they have the expected result.
type operator struct{ *testing.T }

func (o operator) run(code int, args []string, says ...string) string {
	o.Helper()
	out, got := Run(o.T, "", args...)
	if got != code || slices.ContainsFunc(says, func(text string) bool { return !strings.Contains(out, text) }) {
		o.Fatalf("%v exits with %d, want %d and %q:\n%s", args, got, code, says, out)
	}
	return out
}

// at runs a command that must succeed as the administrator of a node.
func (o operator) at(p *Process, args ...string) string {
	o.Helper()
	return o.run(0, append(args, "--addr", p.Address, "--cred", AdminOf(p)))
}

// suggested returns the arguments of the commands that an output suggests.
func suggested(out string) (commands [][]string) {
	for _, match := range regexp.MustCompile(`(?m)^  rsqld (.*)$`).FindAllStringSubmatch(out, -1) {
		commands = append(commands, strings.Fields(match[1]))
	}
	return commands
}

// TestArchiveReturnsDroppedDatabase follows the messages of the commands from the drop of a database to its return into the
// running cluster. The other databases keep their later writes.
func TestArchiveReturnsDroppedDatabase(t *testing.T) {
	long(t)
	t.Parallel()
	o, dir, store := operator{t}, t.TempDir(), fileURL(t.TempDir())
	p := New(t, "n1", "--archive", store).Start()
	restore := func(args ...string) []string { return append([]string{"archive", "restore", store}, args...) }
	holds := func(p *Process, database, want string) {
		t.Helper()
		if out := o.at(p, "sql", "--database", database, "-c", "select '<' || group_concat(x, ' ') || '>' from t"); !strings.Contains(out, "<"+want+">") {
			t.Errorf("%s has %s, want %s", database, out, want)
		}
		out := o.at(p, "sql", "--database", database, "-c", "select '<' || foreign_keys || '>' from pragma_foreign_keys")
		if strings.Contains(out, "<0>") != (database == "a") {
			t.Errorf("foreign keys should be off only in a, and %s has %s", database, out)
		}
	}
	o.at(p, "database", "create", "a", "--max-size", "8MiB")
	o.at(p, "database", "create", "b")
	o.at(p, "set", "sql.foreign_keys.a=off")
	for _, name := range []string{"default", "a", "b"} {
		o.at(p, "sql", "--database", name, "-c", "create table t(x); insert into t values ('"+name+"1')")
	}
	o.at(p, "user", "add", "ann", "--role", "write", "--database", "a")
	backup, file := filepath.Join(dir, "backup.sqlite"), filepath.Join(dir, "a.sqlite")
	o.at(p, "backup", "--database", "a", backup)
	index := archivedBy(t, p, store)
	o.at(p, "sql", "--database", "a", "-c", "insert into t values ('a2')")
	o.at(p, "database", "drop", "a", "--yes")
	o.at(p, "sql", "--database", "b", "-c", "insert into t values ('b2')")
	archivedBy(t, p, store)

	o.run(0, restore("--database", "a", "--index", index, "-o", file))
	if readFile(t, file) != readFile(t, backup) {
		t.Errorf("the file of entry %s differs from the backup", index)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	o.run(0, []string{"archive", "list", store}, "dropped; its last state is at --index")
	o.run(2, restore("-o", filepath.Join(dir, "default.sqlite")), "the archive has the databases default, b")
	o.run(1, restore("--database", "defautl", "-o", file), "only default, b; did you mean default?")
	last := suggested(o.run(1, restore("--database", "a", "-o", file), "there is no database a", "was dropped by entry"))[0]
	last[len(last)-1] = file
	steps := suggested(o.run(0, last, "rsqld database limit a 8388608", "rsqld user add ann --role write --database a"))
	for _, step := range steps {
		if step[0] == "restore" {
			step = append(step, "--yes")
		}
		o.at(p, step...)
	}
	holds(p, "a", "a1 a2")
	holds(p, "b", "b1 b2")
	holds(p, "default", "default1")

	archivedBy(t, p, store)
	o.run(0, []string{"archive", "list", store}, " created\n")
	o.run(0, []string{"archive", "verify", store}, "checked the databases default, a, b")
	o.run(0, restore("--database", "a", "-o", filepath.Join(dir, "new.sqlite")), "others have had its name", "was dropped by entry")
	if out := o.at(p, restore("--database", "b", "--index", index, "--yes")...); strings.Contains(out, "another database") {
		t.Errorf("b was never dropped:\n%s", out)
	}
	holds(p, "a", "a1 a2")
	holds(p, "b", "b1")
	bound := filepath.Join(dir, "bob.pem")
	o.at(p, "user", "add", "bob", "--role", "admin", "--database", "b", "-o", bound)
	o.at(p, "sql", "--database", "b", "-c", "insert into t values ('b3')")
	o.run(0, restore("--index", index, "--yes", "--addr", p.Address, "--cred", bound), "the state of database b")
	holds(p, "b", "b1")

	o.at(p, "set", "databases.max=1", "databases.max_bytes=1048576")
	archivedBy(t, p, store)
	fresh := New(t, "fresh")
	out := o.run(0, restore("--data", fresh.Data), "databases.max=1", "rsqld user add ann --role write --database a")
	if strings.Contains(out, "user add admin") || strings.Contains(out, "restored.sqlite") {
		t.Errorf("the output names an existing user or a temporary file:\n%s", out)
	}
	holds(fresh.Start(), "a", "a1 a2")
	holds(fresh, "b", "b1")
	holds(fresh, "default", "default1")

	inPlace := restore("--index", index, "--yes", "--addr", p.Address, "--cred", AdminOf(p))
	o.run(2, inPlace, "select one with --database NAME")
	o.run(2, append(inPlace, "--database", "a"), "the name a belongs to another database now", "--same-owner")
	holds(p, "a", "a1 a2")
	o.run(0, append(inPlace, "--database", "a", "--same-owner"))
	holds(p, "a", "a1")
}
