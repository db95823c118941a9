//go:build upgrade

package process

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/release"
)

// TestUpgradeDatabases proves that a cluster gets named databases only after all nodes were upgraded from a release that has none,
// that no write for one reaches the default database, and that they prevent the way back.
func TestUpgradeDatabases(t *testing.T) {
	old, err := release.BeforeDatabases.Program()
	harness.Must(t, err)
	u := &upgrade{t: t, nodes: startMixed(t, old, Binary)}
	first, upgraded := u.nodes[0], u.nodes[2]
	first.Exec("create table t(x)")
	for _, leader := range []*Process{first, upgraded} {
		leader.lead()
		for _, p := range u.nodes {
			p.eventually("to know the leader", func(ctx context.Context) error { return harness.Execute(ctx, p.Config(), "delete from t where 0") })
			write := `has no named databases and cannot open "shop": upgrade it`
			if p == upgraded {
				write = `there is no database "shop"`
			}
			p.refuses("upgrade all nodes", "database", "create", "shop")
			p.refuses(write, "sql", "--database", "shop", "-c", "insert into t values('for shop')")
		}
	}

	for _, p := range u.nodes[:2] {
		p.Stop()
		p.program = Binary
		p.Start()
	}
	u.awaitExecution(engine.NewestVersion)
	if printed, code := first.subcommand("database", "create", "shop"); code != 0 {
		t.Fatalf("after the upgrade, database create exits with %d: %s", code, printed)
	}
	first.In("shop").Exec("create table t(x)", "insert into t values('for shop')")
	for version := engine.NewestVersion - 1; version >= 3; version-- {
		first.eventuallyUpgrade([]string{"upgrade", "back"})
		u.awaitExecution(version)
	}
	first.refuses("has had named databases", "upgrade", "--back")

	first.Stop()
	first.program = old
	first.Launch()
	first.awaitExit(1)
	first.program = Binary
	first.Start()
	for _, p := range u.nodes {
		if inDefault, inShop := p.Value("select count(*) from t"), p.In("shop").Value("select count(*) from t"); inDefault != int64(0) || inShop != int64(1) {
			t.Errorf("%s has %v rows in default and %v in shop, want 0 and 1", p.Name, inDefault, inShop)
		}
	}
	verified(t, u.nodes...)
	fmt.Printf("upgrade: test=%s from=%v\n", t.Name(), release.BeforeDatabases)
}

// refuses checks that a subcommand fails with an error that contains a text.
func (p *Process) refuses(says string, args ...string) {
	p.t.Helper()
	printed, code := p.subcommand(args...)
	if code == 0 || !strings.Contains(printed, says) {
		p.t.Errorf("%s at %s exits with %d, want an error with %q: %s", args, p.Name, code, says, printed)
	}
}
