package page

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
)

func (n *node) signal(s syscall.Signal) {
	n.Helper()
	if err := n.process.Signal(s); err != nil {
		n.Fatal(err)
	}
}

// The page shows a warning of status while its cause lasts, and notices that its own node has frozen.
func TestHealth(t *testing.T) {
	const well = `document.querySelector("#summary.good") && document.querySelector("#problems:empty")`
	n := startNode(t)
	b := n.signIn("read")
	b.until(well)
	n.must("database", "create", "shop", "--max-size", "1MiB")
	n.must("sql", "--database", "shop", "-c", "create table t(a); insert into t values(zeroblob(970000))")
	b.shows("#problems", "the database shop has 9")
	b.shows("#summary.fair", "1 warning")
	b.inspect("warning")
	n.must("database", "limit", "shop", "9MiB")
	b.until(well)

	n.signal(syscall.SIGSTOP)
	defer n.signal(syscall.SIGCONT)
	b.shows("#problems", "silent for 3 s")
	b.shows("#summary.bad", "No connection")
	b.inspect("frozen")
	b.shows("#summary.bad", "No connection")
	n.signal(syscall.SIGCONT)
	b.until(well)
}

// Activity shows a scan with its plan, and a write with its blocker. Names with markup stay text.
func TestActivity(t *testing.T) {
	n := startNode(t, "--transaction-idle", "2m", "--transaction-time", "2m")
	n.sql(`create table [<i>t](a); with recursive c(i) as (values(1) union all select i + 1 from c limit 100000)
		insert into [<i>t] select i from c; select * from [<i>t] where a = 7`)
	b := n.signIn("admin")
	b.run(`begin immediate; delete from [<i>t] where rowid = 1`)
	written := make(chan error, 1)
	go func() {
		written <- exec.CommandContext(t.Context(), os.Getenv("RSQLD"), "sql", "rsqld://"+n.process.Address+"?busy_timeout=2m",
			"--cred", n.process.Credential, "-c", `insert into [<i>t] values(0)`).Run()
	}()
	evaluate[string](b, `location.hash = "#activity"`)
	b.until(`(() => {
		const list = document.querySelector("#list-sessions table");
		if (/write lock[^ ]*delete from .<i>t./.test(list?.textContent)) return true;
		if (list) document.querySelector("#ask").click();
		return false;
	})()`)
	b.run("rollback")
	if err := <-written; err != nil {
		t.Error(err)
	}
	b.shows("#list-sessions td:nth-child(3)", "<b>n1")
	b.shows("#list-statements", "<b>n1")
	b.shows("#list-statements", "99,999") // SQLite counts the steps between the rows
	b.shows("#list-plans", "SCAN <i>t")
	b.shows("#list-databases", "default")
	b.inspect("activity")

	b = n.signIn("read")
	evaluate[string](b, `location.hash = "#activity"`)
	b.shows("#list-sessions", "needs the role admin")
	b.shows("#list-databases", "default")
}
