package txn_test

// workload contains tables and statements that make some mechanisms meet. No two workloads share a table, so that a
// wrong row names its workload.
type workload struct {
	name string
	// In the schema, UUID is a key with the default uuid7(). Plain SQLite gets an increasing integer in its place.
	schema string
	// In the statements, # is a number below 40, @ is a unique number, and $ lists the transaction's earlier @.
	statements []string
	// checks must return the rows of plain SQLite at the end. idChecks must if all ids follow the commits.
	checks, idChecks []string
	// since is the first execution version that keeps the promises of the workload.
	since uint32
	// needsOrderedIDs excludes BEGIN CONCURRENT, after which ids may differ from those of SQLite.
	needsOrderedIDs bool
}

// forty is a query for the numbers below 40.
const forty = "with recursive n(i) as (select 0 union all select i + 1 from n limit 40) select i from n"

var workloads = []workload{
	{
		name: "accounts", // four rows fill a page
		schema: `create table account(id integer primary key, n, pad);
			insert into account select i, 0, zeroblob(900) from (` + forty + `)`,
		statements: []string{
			"select n from account where id = #",
			"select n from account where id = # % 3",
			"select sum(n) from account",
			"update account set n = n + @ where id = #",
			"update account set n = n + 1 where id = # % 3",
			"update account set n = @ where id = # returning id",
			"update account set n = n + 1 where id = # returning n",
		},
		checks: []string{"select id, n from account"},
	},
	{
		name: "errors and savepoints",
		schema: `create table parent(id integer primary key, n, pad);
			insert into parent select i, 0, zeroblob(900) from (` + forty + `);
			create table kid(n primary key, parent references parent) without rowid; create table hidden(n)`,
		statements: []string{
			"update parent set n = n + 1 where id = #",
			"insert into parent(id, n) values(#, @)",
			"delete from parent where id = #",
			"insert into kid values(@, #)",
			"insert into hidden values(@)",
			"select count(*) from kid where n in ($)",
			"select n from parent where id = #",
			"savepoint s",
			"rollback to s",
		},
		checks: []string{"select id, n from parent", "select * from kid", "select n from hidden order by n"},
	},
	{
		name:   "ledger of UUIDs",
		schema: "create table ledger(id UUID, n); insert into ledger(n) values(0); create table event(id UUID, n)",
		statements: []string{
			"insert into ledger(n) select n + @ from ledger order by id desc limit 1",
			"insert into ledger(n) select n + @ from ledger order by id desc limit 1 returning id as generated",
			"insert into ledger(n) values(@), (@), (@)",
			"insert into event(n) values(@)",
			"insert into event(n) values(@), (@), (@)",
		},
		checks: []string{"select n from ledger order by id", "select n from event order by id"},
		since:  9,
	},
	{
		name:   "polling by UUIDs",
		schema: "create table feed(id UUID, n); create table copy(id primary key, n) without rowid",
		statements: []string{
			"insert into feed(n) values(@)",
			"insert into feed(n) values(@), (@), (@)",
			"insert into feed(n) values(@) returning id as generated",
			"select uuid7() as generated",
			"insert into copy values(@, @)",
			"insert into copy values(@, @)",
			"select n from feed order by id desc limit 1",
		},
		checks: []string{"select n from feed order by id", "select * from copy"},
		since:  9,
	},
	{
		name:   "UUIDs in any order",
		schema: "create table token(id UUID, n unique)",
		statements: []string{
			"insert into token(n) values(@)",
			"insert into token(n) values(@) returning id as generated",
			"select id as generated from token where n in ($)",
		},
		checks: []string{"select n from token order by n"},
	},
	{
		name: "queue",
		schema: `create table chain(id integer primary key, n); insert into chain(n) values(0);
			create table job(id integer primary key, n unique)`,
		statements: []string{
			"insert into chain(n) values(@ + (select n from chain order by id desc limit 1))",
			"insert into job(n) values(@), (@)",
			"insert into job(n) values(@) returning id as generated",
			"insert into job(n) select @",
			"delete from job where n = (select max(n) from job)",
		},
		checks:   []string{"select n from chain order by id", "select n from job order by n"},
		idChecks: []string{"select n from job order by id"},
	},
	{
		name: "autoincrement",
		schema: `create table counted(id integer primary key autoincrement, n);
			create table fires(n primary key) without rowid;
			create trigger fired after insert on fires begin insert into counted(n) values(new.n); end`,
		statements: []string{
			"insert into counted(n) values(@) returning id as generated",
			"insert into counted(n) values(@)",
			"insert into counted(n) values(@)",
			"insert into fires values(@)",
			"delete from counted where n in ($)",
		},
		checks:   []string{"select n from counted order by n"},
		idChecks: []string{"select n from counted order by id"},
	},
	{
		name: "running total", // a gap in the ids would make a total NULL
		schema: `create table entry(id integer primary key, n, total);
			insert into entry select i + 1, 1, i + 1 from (` + forty + `);
			create table memo(n primary key) without rowid;
			create trigger running after insert on entry begin
				update entry set total = new.n + (select total from entry where id = new.id - 1) where id = new.id;
			end`,
		statements: []string{
			"insert into entry(n) values(@)",
			"delete from entry where id > 1 and id = (select max(id) from entry)",
			"insert into memo values(@)",
			"insert into memo values(@)",
		},
		checks:          []string{"select * from entry"},
		needsOrderedIDs: true,
	},
	{
		name: "reading back", // a replay stores another time or rate, although nobody else writes the row
		schema: `create table rate(v primary key) without rowid; insert into rate values(0);
			create view parity as select v & 1 from rate;
			create table sale(n primary key, at default (unixepoch('subsec')), rate) without rowid;
			create table offer(n primary key, rate) without rowid`,
		statements: []string{
			"update rate set v = v + 1",
			"insert into sale(n) values(@)",
			"insert into offer values(@, (select v from rate))",
			"insert into offer values(@, 1 in parity)",
			"select at as generated from sale where n in ($)",
			"select rate from offer where n in ($)",
			"update offer set n = n where n in ($) returning rate",
		},
		checks: []string{"select * from rate", "select n from sale", "select * from offer"},
	},
}

// schemaChanges affect no result of a workload.
var schemaChanges = []string{"create table if not exists extra(a)", "drop table if exists extra"}
