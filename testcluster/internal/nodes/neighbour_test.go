package nodes_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// drillStep is one thing that the neighbour does.
type drillStep struct {
	name string
	// pools are those that the step uses up.
	pools []string
	// computes reports that the step acts while a statement computes, which needs real time. isShort selects it for a short test.
	computes, isShort bool
	// delay is the longest time that a request of the steady user may take in virtual time. The default is drillDelay.
	delay time.Duration
	// run ends before the sessions of the neighbour are closed.
	run func(*drill)
}

var drillSteps = []drillStep{
	{name: "readers", pools: []string{"readers", "snapshots"}, isShort: true, run: (*drill).useUpReaders},
	{name: "feeds", pools: []string{"feeds"}, isShort: true, run: (*drill).useUpFeeds},
	{name: "exports", pools: []string{"exports"}, run: (*drill).useUpExports},
	{name: "sessions", pools: []string{"sessions"}, run: (*drill).useUpSessions},
	{name: "temporary space", pools: []string{"temporary space"}, run: (*drill).useUpTemporarySpace},
	{name: "writes", pools: []string{"writes"}, run: (*drill).useUpWrites},
	{name: "a long write of 28 s", isShort: true, run: func(d *drill) { d.writeSlowly(longWrite) }},
	{name: "an entry of 28 s", delay: 29 * time.Second, isShort: true, run: func(d *drill) { d.writeSlowly(slowEntry) }},
	{name: "the size limit", isShort: true, run: (*drill).fillLimit},
	{name: "an older file", run: func(d *drill) { d.damage(whole.Older) }},
	{name: "a deleted file", run: func(d *drill) { d.damage(whole.Deleted) }},
	{name: "a truncated file", run: func(d *drill) { d.damage(whole.Truncated) }},
	{name: "the file of another database", run: func(d *drill) { d.damage(whole.Foreign) }},
	{name: "trials", pools: []string{"trials"}, run: (*drill).useUpTrials},
	{name: "views", pools: []string{"views"}, run: (*drill).useUpViews},
	{name: "an endless write", computes: true, run: (*drill).writeEndlessly},
	{name: "turns", pools: []string{"turns"}, computes: true, run: (*drill).useUpTurns},
	{name: "compilations", pools: []string{"compilations", "long compilations"}, computes: true, run: (*drill).useUpCompilations},
	{name: "the longest transaction", computes: true, run: (*drill).runLongestTransaction},
}

// The sizes of the pools in the drill, and the time in which the steady user is served.
const (
	drillReaders  = 20
	drillFeeds    = 6
	drillSessions = 300
	drillTempMiB  = 32
	drillDelay    = 200 * time.Millisecond
)

func TestDrillUsesUpEveryPool(t *testing.T) {
	for _, pool := range documented(t, "limits.md", "pool") {
		if !slices.ContainsFunc(drillSteps, func(s drillStep) bool { return slices.Contains(s.pools, pool) }) {
			t.Errorf("no step of the drill uses up the pool %s", pool)
		}
	}
}

// The user of the database blog reads and writes steadily, and gets no error and no false answer while the administrator of shop
// performs each step.
func TestNeighbour(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		for _, computes := range []bool{false, true} {
			if testing.Short() && (computes || nodes > 1) {
				continue
			}
			t.Run(fmt.Sprintf("%d nodes, real time %t", nodes, computes), func(t *testing.T) {
				withDrill(t, whole.Options{Nodes: nodes, RealTime: computes}, func(d *drill) {
					for _, step := range drillSteps {
						if step.computes == computes && (step.isShort || !testing.Short()) {
							d.perform(step)
						}
					}
				})
			})
		}
	}
}

// drill is a cluster with the databases shop and blog, each with a bound administrator of the same name.
type drill struct {
	*cluster
	// node is the one to which both users are connected: a follower, if there is one.
	node       *member
	operator   *driver.Conn
	shop, blog *driver.Connector
	tokens     map[string]string // by user
	// posts is the number of rows that the steady user has written. They are numbered from 1.
	posts int
	// slowWrites is the number of writes to the file of shop that each node has yet to delay. shopFolder is a part of its path.
	slowWrites [3]atomic.Int64
	shopFolder atomic.Pointer[string]

	// The following fields belong to the current step. At its end ctx ends, tasks is awaited, and conns are closed.
	step  string
	ctx   context.Context
	tasks sync.WaitGroup
	conns []*driver.Conn
}

func withDrill(t *testing.T, o whole.Options, test func(*drill)) {
	d := &drill{tokens: make(map[string]string)}
	o.Configure = func(node int, config *db.Config) {
		config.MaxReaders, config.ChangesClients, config.MaxTempBytes = drillReaders, drillFeeds, drillTempMiB<<20
		config.Limits = transport.Limits{Sessions: drillSessions, UserSessions: drillSessions}
		inner := db.MachineOf(config).SQLFault
		db.MachineOf(config).SQLFault = func(op sqlite.FaultOp, file string, offset int64, n int) int {
			folder := d.shopFolder.Load()
			if op == sqlite.FaultWrite && folder != nil && strings.Contains(file, *folder) && d.slowWrites[node-1].Add(-1) >= 0 {
				time.Sleep(time.Second)
			}
			return inner(op, file, offset, n)
		}
	}
	withCluster(t, o, func(_ *testing.T, c *cluster) {
		d.cluster, d.node, d.ctx = c, c.nodes[(c.leader()+1)%len(c.nodes)], c.Context()
		d.operator = open(c, d.node, c.dir(0))
		mustControl(c, d.operator, "set", "changes.keep=1h")
		d.shop, d.blog = d.addTenant("shop"), d.addTenant("blog")
		test(d)
	})
}

// addTenant creates a database with the table t, and its bound administrator.
func (d *drill) addTenant(name string) *driver.Connector {
	mustControl(d, d.operator, "database", "create", name)
	d.tokens[name] = only(d, d.operator, "user", "add", name, "role=admin", "database="+name)
	connector := newConnector(d, d.node, driver.Config{Token: d.tokens[name]})
	mustRun(d, d.session(connector), "create table t(n); create table posts(n integer primary key)")
	return connector
}

// session opens a session that ends with the step.
func (d *drill) session(of *driver.Connector) *driver.Conn {
	d.Helper()
	conn, err := of.Open(d.Context())
	d.must("opening a session", err)
	d.conns = append(d.conns, conn)
	return conn
}

func (d *drill) must(what string, err error) {
	d.Helper()
	if err != nil {
		d.Fatalf("%s: %s: %v", d.step, what, err)
	}
}

// perform runs a step beside the steady user.
func (d *drill) perform(step drillStep) {
	ctx, end := context.WithCancel(d.Context())
	d.step, d.ctx = step.name, ctx
	defer func() {
		end()
		d.tasks.Wait()
		for _, conn := range d.conns {
			d.must("closing a session", conn.Close())
		}
		d.conns = nil
		time.Sleep(drillDelay) // the nodes notice that
	}()
	steady := d.session(d.blog)
	d.tasks.Go(func() {
		for ctx.Err() == nil {
			began := time.Now()
			if err := d.post(steady); err != nil {
				d.Errorf("%s: the steady user: %v", step.name, err)
				return
			}
			if took := time.Since(began); !step.computes && took > max(step.delay, drillDelay) {
				d.Errorf("%s: the steady user has waited for %v", step.name, took)
			}
			time.Sleep(drillDelay / 4)
		}
	})
	step.run(d)
	time.Sleep(drillDelay)
}

// post adds a row, every other time in a transaction, and compares the table with the rows that were acknowledged.
func (d *drill) post(conn *driver.Conn) error {
	d.posts++
	texts := []string{fmt.Sprintf("insert into posts values(%d)", d.posts)}
	if d.posts%2 == 0 {
		texts = []string{"begin", texts[0], "select max(n) from posts", "commit"}
	}
	for _, text := range texts {
		if _, err := run(d, conn, driver.Request{SQL: text}); err != nil {
			return fmt.Errorf("%s: %w", text, err)
		}
	}
	want := fmt.Sprintf("[[%d %d]]", d.posts, d.posts*(d.posts+1)/2)
	for _, level := range []driver.Level{driver.LevelSession, driver.LevelLinearizable} {
		rows, err := run(d, conn, driver.Request{SQL: "select count(*), sum(n) from posts", Level: level})
		if err != nil || fmt.Sprint(rows) != want {
			return fmt.Errorf("a read at level %s returns %v, %v, want %s", level, rows, err, want)
		}
	}
	return nil
}

// refused checks the error that tells the neighbour that a pool is used up.
func (d *drill) refused(err error, pool string) {
	d.Helper()
	text := fmt.Sprint(err)
	if !strings.Contains(text, "(pool "+pool+")") || !strings.Contains(text, "shop") || strings.Contains(text, "blog") {
		d.Fatalf("%s: the neighbour gets %v, want the pool and only its own name", d.step, err)
	}
}

// within executes a request with a deadline.
func (d *drill) within(limit time.Duration, conn *driver.Conn, r driver.Request) error {
	ctx, cancel := context.WithTimeout(d.ctx, limit)
	defer cancel()
	results, err := conn.Execute(ctx, r)
	if err == nil {
		_, err = drain(results)
	}
	return err
}

// keepBusy makes sessions of the neighbour send requests until the end of the step. Their results are of no interest.
func (d *drill) keepBusy(sessions int, request func() driver.Request) {
	for range sessions {
		conn := d.session(d.shop)
		d.tasks.Go(func() {
			for d.ctx.Err() == nil {
				if err := d.within(time.Hour, conn, request()); err != nil && d.ctx.Err() == nil {
					d.Errorf("%s: the neighbour: %v", d.step, err)
					return
				}
			}
		})
	}
}

// manyRows returns more rows than the buffers of a connection hold.
const manyRows = "with recursive c(i) as (select 1 union all select i + 1 from c) select zeroblob(1 << 16) from c"

// takeReaders occupies all readers, with as many transactions as possible and with results that are not read.
func (d *drill) takeReaders(of *driver.Connector) {
	for range drillReaders {
		d.must("a snapshot of the neighbour", d.session(of).BeginTransaction(d.ctx, driver.TxOptions{ReadOnly: true}))
	}
	for range drillReaders / 4 {
		_, err := d.session(of).Execute(d.ctx, driver.Request{SQL: manyRows})
		d.must("a reader of the neighbour", err)
	}
}

func (d *drill) useUpReaders() {
	pin := func(of *driver.Connector) error {
		ctx, cancel := context.WithTimeout(d.ctx, time.Second)
		defer cancel()
		return d.session(of).BeginTransaction(ctx, driver.TxOptions{ReadOnly: true})
	}
	d.takeReaders(d.shop)
	d.refused(pin(d.shop), "snapshots")
	d.refused(d.within(time.Second, d.session(d.shop), driver.Request{SQL: manyRows}), "readers")
	d.must("a read-only transaction", pin(d.blog))
}

// hold starts a control verb and does not read its rows.
func (d *drill) hold(of *driver.Connector, verb string) error {
	results, err := d.session(of).Control(d.ctx, verb)
	if err == nil && !results.NextResult() {
		err = results.Err()
	}
	return err
}

// More transactions want a view than any node has. Those without one get no error either.
func (d *drill) useUpViews() {
	const transactions, inserts = 70, 7
	var conns []*driver.Conn
	for range transactions {
		conns = append(conns, d.session(d.shop))
	}
	mustRun(d, conns[0], "create table viewed(a)")
	texts := slices.Repeat([]string{"insert into viewed values(1)"}, inserts)
	for _, text := range slices.Concat([]string{"begin concurrent"}, texts, []string{"commit"}) {
		for _, conn := range conns {
			mustRun(d, conn, text)
		}
	}
	mustRun(d, conns[0], "drop table viewed")
}

func (d *drill) useUpFeeds() {
	for range drillFeeds {
		d.must("a feed of the neighbour", d.hold(d.shop, "changes"))
	}
	d.refused(d.hold(d.shop, "changes"), "feeds")
	d.must("a feed", d.hold(d.blog, "changes"))
}

// megabytes is a query with rows of 1 MiB.
func megabytes(count int) string {
	return fmt.Sprintf("with recursive c(x) as (select 1 union all select x + 1 from c limit %d) select zeroblob(1 << 20) from c", count)
}

// A bound user has one export. TestExportSlots in package admin uses up the whole pool.
func (d *drill) useUpExports() {
	conn := d.session(d.shop)
	mustRun(d, conn, "create table large as "+megabytes(20))
	d.must("a backup of the neighbour", d.hold(d.shop, "backup"))
	d.refused(d.hold(d.shop, "backup"), "exports")
	_, _, err := export(d, d.session(d.blog), "backup")
	d.must("a backup", err)
	mustRun(d, conn, "drop table large")
}

// The sessions of the neighbour are raw, because the driver would turn to another node.
func (d *drill) useUpSessions() {
	token, err := identity.ParseUserToken(d.tokens["shop"])
	d.must("parsing the token", err)
	for i := 0; i < drillSessions && err == nil; i++ {
		r := dialRaw(d, d.node, token.Credential())
		defer r.Close()
		r.hello(&sqlpb.Hello{Version: 1, Token: token.Secret()})
		if refused := r.next().GetError(); refused != nil {
			err = errors.New(refused.Message)
		}
	}
	d.refused(err, "sessions")
	conn := d.session(d.blog)
	if mustRun(d, conn, "select 1"); conn.Node() != uint64(d.node.ID()) {
		d.Errorf("%s: the new session is at node %d", d.step, conn.Node())
	}
}

// The rows of a statement in a transaction are in a temporary file until the client has read them.
func (d *drill) useUpTemporarySpace() {
	conn := d.session(d.shop)
	mustRun(d, conn, "begin immediate")
	d.refused(d.within(patience, conn, driver.Request{SQL: megabytes(drillTempMiB)}), "temporary space")
	unread, err := conn.Execute(d.ctx, driver.Request{SQL: megabytes(drillTempMiB - 1)})
	d.must("a large result of the neighbour", err)
	if !unread.NextResult() {
		d.must("a large result of the neighbour", unread.Err())
	}
	other := d.session(d.blog)
	for _, text := range []string{"begin immediate", megabytes(1), "rollback"} {
		d.must(text, d.within(drillDelay, other, driver.Request{SQL: text}))
	}
}

// The writes of the neighbour wait for its own transaction.
func (d *drill) useUpWrites() {
	const pool = 256
	holder, write := d.session(d.shop), driver.Request{SQL: "insert into t values(1)"}
	var writers []*driver.Conn
	for range pool + 1 {
		writers = append(writers, d.session(d.shop))
	}
	mustRun(d, holder, "begin immediate")
	var written sync.WaitGroup
	for _, conn := range writers[1:] {
		written.Go(func() {
			if err := d.within(patience, conn, write); err != nil {
				d.Errorf("%s: the neighbour: %v", d.step, err)
			}
		})
	}
	time.Sleep(time.Second)
	d.refused(d.within(time.Second, writers[0], write), "writes")
	mustRun(d, holder, "rollback")
	written.Wait()
}

// Both writes change 50 pages. The leader can know in advance only that the second one is long.
const (
	slowEntry = "insert into t values(zeroblob(200000))"
	longWrite = "insert into t with recursive c(x) as (select 1 union all select x + 1 from c limit 400000) " +
		"select zeroblob(count(*) / 2) from c"
)

// slowWrite executes a write of the neighbour that takes some seconds on each node. A slow disk stands for its computation.
func (d *drill) slowWrite(seconds int64, text string) {
	conn := d.session(d.shop)
	d.shopFolder.Store(new(fmt.Sprintf("%c%d%[1]c", filepath.Separator, conn.DatabaseID())))
	for i := range d.slowWrites {
		d.slowWrites[i].Store(seconds)
	}
	began := time.Now()
	expect(d, conn, driver.Request{SQL: text, Heavy: true}, "[]")
	if took := time.Since(began); took < time.Duration(seconds)*time.Second {
		d.Fatalf("%s: the write took only %v", d.step, took)
	}
}

// The write takes nearly the default limit, which is longer than the default timeouts. Requests of each kind arrive meanwhile.
func (d *drill) writeSlowly(text string) {
	var answered sync.WaitGroup
	defer answered.Wait()
	for _, r := range []driver.Request{
		{SQL: "insert into t values(1)"},
		{SQL: "update t set n = 2", Heavy: true},
		{SQL: "begin; select * from t; insert into t values(3); commit"},
		{SQL: "begin concurrent; insert into t values(4); commit"},
		{SQL: "select * from t", Level: driver.LevelLinearizable},
		{SQL: "select * from t", Level: driver.LevelStrong},
	} {
		conn := d.session(d.blog)
		answered.Go(func() {
			time.Sleep(time.Second)
			if _, err := run(d, conn, r); err != nil {
				d.Errorf("%s: %s: %v", d.step, r.SQL, err)
			}
		})
	}
	d.slowWrite(28, text)
}

// The trials of the neighbour wait for its readers.
func (d *drill) useUpTrials() {
	heavy := driver.Request{SQL: "delete from t", Heavy: true}
	conn := d.session(d.shop)
	d.must("a heavy request", d.within(time.Second, conn, heavy))
	atLeader := newConnector(d, d.nodes[d.leader()], driver.Config{Token: d.tokens["shop"]})
	d.takeReaders(atLeader)
	d.keepBusy(2, func() driver.Request { return heavy })
	time.Sleep(time.Second)
	d.refused(d.within(time.Second, conn, heavy), "trials")
	d.must("a change of the schema", d.within(drillDelay, d.session(d.blog), driver.Request{SQL: "alter table t add column m"}))
}

// A long write of the steady user takes turns with that of the neighbour, which only a command of the operator ends.
func (d *drill) writeEndlessly() {
	mustControl(d, d.operator, "set", "sql.transaction_time=1s")
	conn, ended := d.session(d.shop), make(chan error, 1)
	go func() { ended <- d.within(time.Hour, conn, driver.Request{SQL: "create table u as " + endless}) }()
	d.Until("the write of the neighbour", func() error {
		if list, err := control(d, d.operator, "sessions"); !strings.Contains(fmt.Sprint(list), "on all nodes") {
			return fmt.Errorf("%v, %v", list, err)
		}
		return nil
	})
	expect(d, d.session(d.blog), driver.Request{SQL: "create table u(a); " + longWrite, Atomic: true}, "[]")
	mustControl(d, d.operator, "set", "sql.transaction_time=")
	if err := <-ended; !strings.Contains(fmt.Sprint(err), "a command of the operator waited") {
		d.Errorf("%s: the neighbour gets %v", d.step, err)
	}
}

func (d *drill) useUpTurns() {
	d.keepBusy(5*drillReaders/4, func() driver.Request { return driver.Request{SQL: endless} })
	conn := d.session(d.blog)
	for range 10 {
		expect(d, conn, driver.Request{SQL: "with recursive c(x) as (select 1 union all select x + 1 from c limit 10000) select sum(x) from c"}, "[[50005000]]")
	}
}

func (d *drill) useUpCompilations() {
	var number atomic.Int64 // makes each text a new one
	list := func(length int) driver.Request {
		return driver.Request{SQL: fmt.Sprintf("select %d in (%s0)", number.Add(1), strings.Repeat("-1, ", length))}
	}
	const short, long = 2_000, 20_000
	d.keepBusy(6, func() driver.Request { return list(short) })
	d.keepBusy(6, func() driver.Request { return list(long) })
	conn := d.session(d.blog)
	for range 3 {
		expect(d, conn, list(short), "[[0]]")
		expect(d, conn, list(long), "[[0]]")
	}
}

// The neighbour works until its transaction is ended, and then commits one with most of that work. The short limit
// does not apply to the second one, because the same work may take longer.
func (d *drill) runLongestTransaction() {
	mustControl(d, d.operator, "set", "sql.transaction_time=2s", "sql.long_jobs.shop=off")
	work := driver.Request{SQL: "insert into t with recursive c(x) as (select 1 union all select x + 1 from c limit 20000) select count(*) from c"}
	conn := d.session(d.shop)
	mustRun(d, conn, "begin")
	var err error
	statements := 0
	for began := time.Now(); err == nil && time.Since(began) < patience; statements++ {
		_, err = run(d, conn, work)
	}
	if !strings.Contains(fmt.Sprint(err), "sql.long_jobs.shop=on") {
		d.Fatalf("%s: a transaction without an end: %v", d.step, err)
	}
	mustControl(d, d.operator, "set", "sql.transaction_time=")
	conn = d.session(d.shop)
	mustRun(d, conn, "begin")
	for range statements * 3 / 4 {
		mustRun(d, conn, work.SQL)
	}
	mustRun(d, conn, "commit")
}
