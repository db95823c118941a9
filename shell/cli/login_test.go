package cli

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// desk is the configuration directory of a user who has set no variables.
type desk struct {
	operator
	logins logins
}

func (d desk) command(line string, variables ...string) *world {
	w := d.operator.command(line)
	w.logins, w.variables = d.logins, map[string]string{"RSQLD_FORMAT": "list"}
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		w.variables[name] = value
	}
	return w
}

func TestLogins(t *testing.T) {
	prod, staging := newOperator(t, 0), newOperator(t, 0)
	prod.withDatabases("default", "shop")
	staging.prints(`sql -c "create table t(x); insert into t values('staging')"`, "")
	token, _ := prod.must("user add ann --role admin")
	dir := t.TempDir()
	d, tokenFile := desk{prod, logins(filepath.Join(dir, "logins"))}, writeFile(t, dir, "token", token)
	at := func(o operator) string { return " --addr " + o.cluster.Address(1) }

	d.command("sql"+readName).expect(t, 2, "", "rsqld login")
	d.command("login prod"+at(prod)).expect(t, 2, "", "no credential given")
	d.command("login ../prod --token @"+tokenFile+at(prod)).expect(t, 2, "", "the name of a login")
	d.command("login prod rsqld://"+strings.TrimSpace(token)+"@"+prod.cluster.Address(1)+"/shop").expect(t, 2, "", "remove the database")
	d.command("login staging --cred "+staging.cluster.Credential()+at(staging)).expect(t, 0, "", "user admin with the role admin")
	d.command("login prod --token @"+tokenFile+at(prod)).expect(t, 0, "", "commands now use the login prod")
	d.command("login --list").expect(t, 0, "* prod "+prod.cluster.Address(1)+"\n  staging "+staging.cluster.Address(1)+"\n", "")
	for path, want := range map[string]os.FileMode{"": 0o700, "prod.json": 0o600, "staging.json": 0o600} {
		if info, err := os.Stat(filepath.Join(string(d.logins), path)); err != nil ||
			runtime.GOOS != "windows" && info.Mode().Perm() != want {
			t.Errorf("logins/%s: %v, %v", path, info, err)
		}
	}

	stagingVariables := []string{"RSQLD_ADDR=" + staging.cluster.Address(1), "RSQLD_CRED=" + staging.cluster.Credential()}
	d.command("sql"+readName).expect(t, 0, "default\n", "")
	d.command("sql --login staging"+readName).expect(t, 0, "staging\n", "")
	d.command("sql"+readName, "RSQLD_LOGIN=staging").expect(t, 0, "staging\n", "")
	d.command("sql"+readName, stagingVariables...).expect(t, 0, "staging\n", "")
	d.command("sql --login prod"+readName, stagingVariables...).expect(t, 0, "default\n", "")
	d.command("sql"+readName, append(stagingVariables, "RSQLD_LOGIN=prod")...).expect(t, 2, "", "excludes another credential")
	d.command("sql"+readName, "RSQLD_TOKEN=").expect(t, 2, "", "is empty")
	d.command("sql --cred "+token).expect(t, 2, "", "not shown")
	d.command("sql --login prdo"+readName).expect(t, 2, "", "there is no login prdo")

	w := d.command("database drop shop")
	w.StdinTerminal, w.StderrTerminal = true, true
	w.expect(t, 1, "", "drop database shop of the cluster prod at "+prod.cluster.Address(1)+"? [y/N]")

	prod.must("user revoke ann")
	d.command("login staging --token @"+tokenFile+at(prod)).expect(t, 2, "", "no login was stored")
	d.command("logout").expect(t, 0, "", "removed the login prod")
	d.command("sql"+readName).expect(t, 2, "", "no credential") // the remaining login does not become the current one
	d.command("login --use staging").expect(t, 0, "", "commands now use")
	d.command("sql"+readName).expect(t, 0, "staging\n", "")
	writeFile(t, string(d.logins), "staging.json", `{"address":`)
	d.command("sql"+readName).expect(t, 2, "", "is damaged")
	d.command("logout staging").expect(t, 0, "", "removed")

	w = d.command("sql" + readName)
	w.packageData = filepath.Dir(staging.cluster.Credential())
	w.expect(t, 0, "staging\n", "")
}

// A login gives its address only to a command that has neither an address nor a credential.
func TestLoginYields(t *testing.T) {
	t.Chdir(t.TempDir())
	e := newWorld()
	e.logins = "logins"
	if err := errors.Join(e.logins.store("prod", login{Address: "prod:4001", Token: "stored"}), e.logins.use("prod")); err != nil {
		t.Fatal(err)
	}
	expect := func(given target, address, token string) {
		t.Helper()
		if got, err := e.resolve(given); err != nil || got.address != address || got.token != token {
			t.Errorf("%+v becomes %+v, %v", given, got, err)
		}
	}
	expect(target{}, "prod:4001", "stored")
	expect(target{address: defaultAddress}, defaultAddress, "stored")
	expect(target{credential: "admin.pem"}, defaultAddress, "")
	if err := os.MkdirAll(defaultCredential, 0o700); err != nil {
		t.Fatal(err)
	}
	expect(target{}, defaultAddress, "")
	expect(target{login: "prod"}, "prod:4001", "stored")
}
