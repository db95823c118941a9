package engine

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

var migrationCount = flag.Uint64("migrations", 240, "the number of seeds in TestMigrations without -short")

// The forms of a rebuild of team. COPY is the other name, TABLE a definition, and ROWS the query with its source SOURCE.
const (
	copyFirst   = "create table COPY TABLE; insert into COPY ROWS; drop table team; alter table COPY rename to team"
	renameFirst = "pragma legacy_alter_table=on; alter table team rename to COPY; create table team TABLE;" +
		"insert into team ROWS; drop table COPY; pragma legacy_alter_table=off"
	fillAgain     = "drop table team; create table team TABLE; insert into team select * from COPY; drop table COPY"
	copyTwice     = "create table COPY TABLE; insert into COPY ROWS;" + fillAgain
	copyTemporary = "create temp table COPY as ROWS;" + fillAgain
	copyByView    = "create view v as ROWS; create table COPY as select * from v; drop view v;" + fillAgain
	swapNames     = "create table COPY TABLE; insert into COPY ROWS; alter table team rename to aside;" +
		"alter table COPY rename to team; drop table aside"
)

// recipe is the way in which a tool rebuilds a table.
type recipe struct {
	tool, copy, form string
	// pragmas are the values of PRAGMA foreign_keys that it sends before BEGIN.
	pragmas string
}

// recipes contains those of the tools in docs/clients.md. The others there run SQL that their users have written.
var recipes = []recipe{
	{"the manual", "new_team", copyFirst, ""},
	{"gorm", "team__temp", copyFirst, "off on"},
	{"ent", "new_team", copyFirst, "off"},
	{"Drizzle and Payload", "__new_team", copyFirst, ""},
	{"Prisma", "new_team", "pragma defer_foreign_keys=on;" + copyFirst + "; pragma defer_foreign_keys=off", ""},
	{"MikroORM", "team__temp_alter", copyFirst, "off"},
	{"TypeORM", "temporary_team", copyFirst, "on off"},
	{"Knex", "_knex_temp_alter123", copyFirst, ""},
	{"Sequelize", "team_backup", copyTwice, "on off"},
	{"Alembic", "_alembic_tmp_team", copyFirst, ""},
}

// migration is a generated transaction with its database.
type migration struct {
	// earlier creates the database, without foreign keys.
	earlier string
	// pragmas contains the values of PRAGMA foreign_keys that have reached the connection of the transaction.
	pragmas, steps []string
	// renamesFirst reports that the table is moved aside under PRAGMA legacy_alter_table.
	renamesFirst bool
	isScript     bool
}

func generateMigration(seed uint64) (m migration) {
	rng := rand.New(rand.NewPCG(seed, 0))
	pick := func(choices ...string) string { return choices[rng.IntN(len(choices))] }
	sometimes := func(text string) string { return pick(text, "", "", "") }
	key := func(parent string) string {
		return " references " + parent + " on delete " +
			pick("cascade", "cascade", "set null", "set default", "restrict", "no action") +
			sometimes(" deferrable initially deferred")
	}
	above := sometimes(key("team"))
	player := "(id integer primary key, team default 2" + key("team") + ")" + sometimes(" without rowid")
	m.earlier = "create table team(id integer primary key, name, above" + above + "); create table player" + player +
		"; create table goal(player" + key("player") + `); create table shop(id integer primary key);
		create table sale(shop references shop deferrable initially deferred);
		create table stock(id integer primary key, n int unique) strict; insert into stock values (1, 10), (2, 30);
		insert into team values (1, 'a', ` + pick("2", "null") + `), (2, 'b', null), (3, null, 1);
		insert into player values (1, 1), (2, 2), (3, null);` + pick("insert into goal values (1), (2);", "") +
		sometimes("insert into sale values (7);") + sometimes("insert into goal values (7);")
	m.isScript = rng.IntN(2) == 0

	r, isTool := recipes[seed/3%uint64(len(recipes))], seed%3 == 0
	columns, rows := "id integer primary key, name not null, above", "select id, ifnull(name, ''), above from SOURCE"
	m.pragmas = strings.Fields(r.pragmas)
	if !isTool {
		r.form = pick(copyFirst, copyFirst, renameFirst, copyTwice, copyTemporary, copyByView, swapNames)
		known := map[bool]string{false: "new_team", true: "team_old"}[r.form == renameFirst]
		r.copy = pick(known, known, "team_copy", "team2", `"x y"`)
		columns = pick(columns, "k integer primary key, title, up")
		rows = pick(rows, "select id k, upper(ifnull(name, '')) title, above up from SOURCE") +
			pick("", "", " where id < 3", " where id > 1")
		// In a pool, each pragma may reach another connection.
		m.pragmas = slices.DeleteFunc([]string{"off", "on"}, func(string) bool { return rng.IntN(3) > 0 })
		m.renamesFirst = r.form == renameFirst
	}
	source := map[bool]string{false: "team", true: r.copy}[r.form == renameFirst]
	m.steps = strings.Split(strings.NewReplacer("COPY", r.copy, "TABLE", "("+columns+above+")",
		"ROWS", strings.Replace(rows, "SOURCE", source, 1)).Replace(r.form), ";")
	if !isTool {
		m.vary(rng, r.form, player)
	}
	return m
}

// vary adds other work to a rebuild, at any place.
func (m *migration) vary(rng *rand.Rand, form, player string) {
	switch rng.IntN(8) {
	case 0:
		if form == copyFirst {
			m.earlier, m.steps = m.earlier+strings.Join(m.steps[:2], ";"), m.steps[2:]
		}
	case 1:
		m.steps = append(m.steps, "create table new_player"+player, "insert into new_player select * from player",
			"drop table player", "alter table new_player rename to player")
	case 2:
		m.steps = slices.Concat([]string{"create table p as select * from player"}, m.steps,
			[]string{"insert into player select * from p where 1 on conflict do update set team = excluded.team"})
	case 3:
		if !m.isScript {
			m.steps = slices.Concat([]string{"savepoint s"}, m.steps, []string{"rollback to s"},
				m.steps[:rng.IntN(2)*len(m.steps)])
		}
	case 4:
		m.steps = append(m.steps, "create table score as select * from goal", "drop table goal",
			"create table member"+player, "insert into member select * from player", "drop table player")
	}
	for _, step := range []string{
		"insert into sale values (9)", "insert into shop values (9)", "pragma defer_foreign_keys=on",
	} {
		if rng.IntN(3) == 0 {
			m.steps = slices.Insert(m.steps, rng.IntN(len(m.steps)+1), step)
		}
	}
	if !m.isScript && rng.IntN(2) == 0 {
		m.steps = slices.Insert(m.steps, rng.IntN(len(m.steps)+1), failingSteps[rng.IntN(len(failingSteps))])
	}
}

// failingSteps fail after their first change, where SQLite does not expect it. A migration ignores their errors.
var failingSteps = []string{
	"insert into stock values (3, 30), (4, 'many')",
	"update stock set n = iif(id = 1, 11, 'many')",
	"replace into stock values (1, 'many')",
	"insert into stock select 2 + id, (select sum(n << 58) from stock where id <= s.id) from stock as s",
}

func (m migration) requestsKeys() bool { return slices.Equal(m.pragmas, []string{"on"}) }

func (m migration) hasKeys() bool { return len(m.pragmas) == 0 || m.pragmas[len(m.pragmas)-1] == "on" }

const migratedTables = `select '"' || name || '"' from sqlite_schema where type = 'table' and name not glob '_rsqld*'`

// textsOf returns the first column of a query.
func textsOf(t *testing.T, conn *sqlite.Conn, query string) []string {
	t.Helper()
	texts, err := model.QueryAll(conn, query, func(row *sqlite.Stmt) string { return row.ColumnText(0) })
	if err != nil {
		t.Fatal(err)
	}
	return texts
}

// migrated is the state of a database.
type migrated struct {
	rows string
	// orphans counts the rows without a parent, by their table and that of the parent.
	orphans map[string]int
}

// hasMoreOrphans reports whether a foreign key has more orphans than in an earlier state.
func (s migrated) hasMoreOrphans(before migrated) bool {
	for key, count := range s.orphans {
		if count > before.orphans[key] {
			return true
		}
	}
	return false
}

func migratedState(t *testing.T, conn *sqlite.Conn) (s migrated) {
	for _, table := range textsOf(t, conn, migratedTables+" order by 1") {
		columns := textsOf(t, conn, `select '"' || name || '"' from pragma_table_info('`+table[1:len(table)-1]+"')")
		query := "select json_array(" + strings.Join(columns, ",") + ") from " + table + " order by 1"
		s.rows += fmt.Sprintln(table, textsOf(t, conn, query))
	}
	s.rows += fmt.Sprint(textsOf(t, conn, "pragma integrity_check"))
	s.orphans = make(map[string]int)
	for _, key := range textsOf(t, conn, `select "table" || ' to ' || parent from pragma_foreign_key_check`) {
		s.orphans[key]++
	}
	return s
}

// onFile returns the state of plain SQLite with its defaults after the migration. Each statement runs in a savepoint,
// so that one which fails changes nothing.
func (m migration) onFile(t *testing.T) migrated {
	conn, err := sqlite.Open(":memory:", sqlite.Options{Create: true})
	noError(t, err)
	noError(t, conn.Exec(m.earlier+"; begin"))
	for _, step := range m.steps {
		if strings.HasSuffix(step, "savepoint s") || step == "rollback to s" {
			noError(t, conn.Exec(step))
			continue
		}
		noError(t, conn.Exec("savepoint step"))
		if err := conn.Exec(step); (err != nil) != slices.Contains(failingSteps, step) {
			t.Fatalf("on a file, %q returns %v", step, err)
		} else if err != nil {
			noError(t, conn.Exec("rollback to step"))
		}
		noError(t, conn.Exec("release step"))
	}
	noError(t, conn.Exec("commit"))
	s := migratedState(t, conn)
	noError(t, conn.Close())
	return s
}

// run executes the migration as a tool does, which rolls back at the first unexpected error.
func (m migration) run(l *log, e *Engine) error {
	defer func() { l.session = nil }()
	for _, value := range m.pragmas {
		l.session = cmp.Or(l.must(e, "pragma foreign_keys="+value).Session, l.session)
	}
	if m.isScript {
		return l.run(e, m.steps...).Err
	}
	x := l.begin(e)
	defer x.Kill(model.ErrTransactionOver)
	for _, step := range m.steps {
		if _, err := x.try(step); err != nil && !slices.Contains(failingSteps, step) {
			return err
		}
	}
	steps, err := x.Finish(l.t.Context())
	if err != nil {
		return err
	}
	l.command(&commandpb.Command{Body: &commandpb.Command_Transaction{Transaction: steps}})
	return l.apply(e)[0].Err
}

// Each migration leaves the rows that it leaves in a file with SQLite's defaults. Only if that file gets new orphans,
// and foreign keys are on, it fails instead and leaves nothing.
func TestMigrations(t *testing.T) {
	t.Parallel()
	e, l := withTable(t, Config{})
	first := *workloadSeed
	for seed := first; seed < first+sized(60, *migrationCount); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			l.t = t
			generateMigration(seed).check(t, l, e)
		})
	}
}

// check runs the migration in place of the tables of an engine.
func (m migration) check(t *testing.T, l *log, e *Engine) {
	drops := "pragma foreign_keys=off;"
	for _, table := range textsOf(t, writerOf(e).Conn, migratedTables) {
		drops += "drop table " + table + ";"
	}
	l.must(e, drops+m.earlier)
	before := migratedState(t, writerOf(e).Conn)
	err := m.run(l, e)
	got, want := migratedState(t, writerOf(e).Conn), m.onFile(t)
	// In a session that has turned foreign keys on, references follow the table that is moved aside, as in SQLite.
	mustFail := m.hasKeys() && (want.hasMoreOrphans(before) || (m.renamesFirst && m.requestsKeys()))
	var fault string
	switch _, code := model.Codes(err); {
	case err == nil && got.rows != want.rows:
		fault = "has other rows than a file"
	case err == nil && m.hasKeys() && got.hasMoreOrphans(before):
		fault = "has committed orphans"
	case err == nil:
		return
	case got.rows != before.rows:
		fault = "has failed in part"
	case !mustFail, code != model.CodeForeignKey && !strings.HasPrefix(err.Error(), "no such table: main."): // the parent
		fault = "has failed without need"
	default:
		return
	}
	t.Errorf("the migration %s (%v):\n%+q\ngot  %v\nwant %v", fault, err,
		slices.Concat([]string{m.earlier}, m.pragmas, m.steps), got, want)
}

// A refused copy leaves its transaction open, and one without rows succeeds.
func TestCopiedNamesInTransaction(t *testing.T) {
	t.Parallel()
	e, l := withTable(t, Config{})
	const copying = `insert into u("a", "slug") select "a", "slug" from t returning a`
	l.changeSetting("sql.quoted_strings", "on")
	l.apply(e)
	x := l.begin(e)
	x.must("create table u(a, slug);" + copying + "; insert into t values (1), (2)")
	if _, err := x.try(copying); !strings.Contains(fmt.Sprint(err), "no such column") {
		t.Errorf("got %v", err)
	}
	x.must("insert into u values (total_changes(), 'right')")
	x.finish()
	if err := l.apply(e)[0].Err; err != nil {
		t.Fatal(err)
	}
	if got := rowsOf(t, e, "select * from u"); got != "2|right" {
		t.Errorf("got %s", got)
	}
}
