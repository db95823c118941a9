package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

func TestInheritedDatabase(t *testing.T) {
	o, dir := newOperator(t, 0), t.TempDir()
	o.withDatabases("default", "shop")
	token, _ := o.must("user add ann --role admin --database shop")
	address, file := o.cluster.Address(1), filepath.Join(dir, "default.sqlite")
	o.must("backup --database default " + file)
	rows := writeFile(t, dir, "rows.csv", "x\nnew\n")
	dump := writeFile(t, dir, "d.sql", "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE n(a);\nCOMMIT;\n")
	host, dsn := " --addr "+address, " rsqld://"+address
	command := func(variable, line string) *world {
		w := o.command(line)
		w.variables["RSQLD_ADDR"] = "rsqld://" + variable
		if strings.Contains(variable, "@") {
			delete(w.variables, "RSQLD_CRED")
		}
		return w
	}
	const refusal = "only RSQLD_ADDR selects the database shop"
	byPath := address + "/shop"
	for line, code := range map[string]int{
		"restore --yes " + file + host:                            2,
		"restore --yes " + file + dsn:                             2,
		`sql -c ".restore --yes '` + file + `'"` + host:           1,
		`sql -c "delete from t"` + dsn:                            1,
		`sql -c "begin; delete from t returning x; commit"` + dsn: 1,
		`sql -c ".import '` + rows + `' t"` + dsn:                 1,
		"sql -f " + dump + dsn:                                    1,
	} {
		mustContain(t, command(byPath, line).output(t, code), refusal)
	}
	command(byPath, "sql -c begin"+readName+" -c commit"+dsn).expect(t, 0, "shop\n", "")
	command(byPath, `sql -c "savepoint s"`+readName+` -c "release s"`+dsn).expect(t, 0, "shop\n", "")
	for _, flags := range []string{"", host, dsn + "/shop", dsn + " --database shop", dsn + ` -c ".use shop"`} {
		command(byPath, "sql"+flags+` -c "update t set x = x returning x"`).expect(t, 0, "shop\n", "")
	}

	// A tenant has no other database.
	tenant, own := strings.TrimSpace(token)+"@"+address, filepath.Join(dir, "shop.sqlite")
	for _, line := range []string{"backup " + own, `sql -c "delete from t"` + dsn, "restore --yes " + own + host} {
		command(tenant, line).output(t, 0)
	}

	for into, want := range map[string]string{"": refusal, "copy": "<nil>"} {
		j := &archiveJob{options: &restoreOptions{yes: true, into: into}}
		j.cluster = target{address: address, credential: o.cluster.Credential(), database: "shop"}
		j.cluster.inherited = noRestores
		mustContain(t, fmt.Sprint(o.command("").selectBoundDatabase(t.Context(), j)), want)
	}

	all := filepath.Join(dir, "all")
	for _, line := range []string{
		"backup --all " + all + host, "restore --yes --all " + all + dsn, "sql --all-databases" + readName + host,
		"restore --yes --database default " + file + host,
	} {
		command(byPath, line).output(t, 0)
	}
	o.prints("sql --database shop"+readName, "shop\n")
	command(byPath, "restore --yes "+file).output(t, 0)
	o.prints("sql --database shop"+readName, "default\n")
}
