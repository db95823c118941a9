package migrate

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Constants of the first release that decide results.
const (
	stepsPerTick    = 1000
	maxPatternBytes = 1000
	// codeLockedVTable is SQLITE_LOCKED_VTAB, which a statement causes itself.
	codeLockedVTable = 518
)

// errRefused means that the first release refused a statement: by its policy, at a limit, or for its arguments.
var errRefused = errors.New("the statement is refused")

// executor executes scripts and transactions by the rules of the first release. Each entry is a transaction of SQLite.
type executor struct {
	conn  *sqlite.Conn
	clock *sqlite.Clock
	// state has the settings of the current entry, and policy the facts about its current statement.
	state  *state
	policy policy
	// changesSchema reports whether the entry has tried to change the schema or the statistics.
	changesSchema bool
	meter         meter
}

// meter counts the steps of a statement and the changed rows of an entry.
type meter struct {
	counting                       bool
	steps, maxSteps, rows, maxRows int64
	// exceeded is also set by the largest rowid, after which SQLite would choose one at random.
	exceeded bool
}

// openExecutor opens or creates a database. It is not synced, because a crash discards it.
func openExecutor(path string) (*executor, error) {
	x := &executor{clock: sqlite.NewClock()}
	o := sqlite.WriterOptions(x.clock)
	o.NoVectors, o.NoUUIDs = true, true
	o.Limits = append(o.Limits, sqlite.LimitValue{Limit: sqlite.LimitLikePatternLength, Value: maxPatternBytes})
	o.Pragmas = append(o.Pragmas, sqlite.Pragma{Name: "synchronous", Value: "OFF"}, sqlite.Pragma{Name: "wal_autocheckpoint", Value: "1000"})
	var err error
	if x.conn, err = sqlite.Open(path, o); err != nil {
		return nil, err
	}
	for _, table := range oldTables { // statements saw their names, also after a restore
		if err := x.conn.Exec("CREATE TABLE IF NOT EXISTS " + table + "(unused)"); err != nil {
			return nil, errors.Join(err, x.conn.Close())
		}
	}
	m := &x.meter
	x.conn.SetAuthorizer("first release", x.policy.authorize)
	x.conn.SetProgress(stepsPerTick, func() bool {
		if !m.counting || !x.conn.TopLevel() {
			return false
		}
		m.steps += stepsPerTick
		m.exceeded = m.exceeded || m.steps > m.maxSteps
		return m.exceeded
	})
	x.conn.SetUpdateHook(func(u sqlite.Update) {
		if m.counting {
			m.rows++
			m.exceeded = m.exceeded || m.rows > m.maxRows || u.RowID == math.MaxInt64 && u.Op != sqlite.OpDelete
		}
	})
	return x, nil
}

// close moves the write-ahead log to the database. Close alone would not report an error of that. It may be repeated.
func (x *executor) close() error {
	if x.conn == nil {
		return nil
	}
	conn := x.conn
	x.conn = nil
	return errors.Join(conn.Exec("PRAGMA wal_checkpoint(TRUNCATE)"), conn.Close())
}

// script executes a script completely or not at all.
func (x *executor) script(s *state, c oldCommand) error {
	err := x.entry(s, c.Seed, func() error {
		for i, statement := range c.GetScript().Statements {
			if err := x.text(statement.Sql, newArguments(c.arguments[i])); err != nil {
				return err
			}
		}
		return nil
	})
	if isResult(err) {
		return nil
	}
	return err
}

// transaction executes the steps of a transaction. Each must have the result that the client has received.
func (x *executor) transaction(s *state, c oldCommand) error {
	return x.entry(s, c.Seed, func() error {
		for i, step := range c.GetTransaction().Steps {
			if err := x.step(step, newArguments(c.arguments[i])); err != nil {
				return fmt.Errorf("step %d of its transaction: %w", i+1, err)
			}
		}
		return nil
	})
}

// isResult reports whether an error was also the result of the statement in the first release, and not a fault of this machine.
func isResult(err error) bool {
	if failed, is := err.(*sqlite.Error); is {
		return failed.TableFull || failed.Extended == codeLockedVTable || sqlite.Class(failed.Extended) == sqlite.Deterministic
	}
	return err == errRefused
}

// entry calls body in a transaction, which is rolled back if body fails or leaves a foreign key violated.
func (x *executor) entry(s *state, seed uint64, body func() error) error {
	x.state, x.changesSchema = s, false
	x.meter = meter{maxSteps: s.limit(model.SettingMaxSteps), maxRows: s.limit(model.SettingMaxRows)}
	x.conn.Limit(sqlite.LimitLength, int(s.limit(model.SettingMaxValue)))
	x.conn.Limit(sqlite.LimitVariableNumber, int(s.limit(model.SettingMaxParameters)))
	begin := fmt.Sprintf("PRAGMA foreign_keys=%s; PRAGMA recursive_triggers=%s; BEGIN",
		s.setting(model.SettingForeignKeys), s.setting(model.SettingRecursiveTriggers))
	if err := x.conn.Exec(begin); err != nil {
		return fmt.Errorf("beginning a transaction: %w", err)
	}
	x.clock.SetUnixNano(s.time)
	x.conn.SeedRandom(seed)
	x.conn.SetCounters(sqlite.Counters{})
	result := body()
	if result == nil {
		result = x.conn.Exec("COMMIT")
	}
	var err error
	if !x.conn.Autocommit() {
		err = x.conn.Exec("ROLLBACK")
	}
	if err == nil && x.changesSchema { // the next entry must use the stored statistics
		err = x.conn.Exec("PRAGMA writable_schema=RESET; SELECT 1 FROM sqlite_schema LIMIT 0")
	}
	if err = errors.Join(err, x.conn.TakeRefusal()); err != nil {
		return fmt.Errorf("ending a transaction: %w", err)
	}
	return result
}

// text executes the statements of a text, which share its arguments.
func (x *executor) text(sql string, args *arguments) error {
	for sql = sqltext.Skip(sql); sql != ""; {
		statement, _ := sqltext.Split(sql)
		length, err := x.statement(statement, args)
		if err != nil {
			return err
		}
		sql = sqltext.Skip(sql[length:])
	}
	if len(args.positional) > 0 {
		return errRefused
	}
	return nil
}

// step executes a step of a transaction and compares its result with the recorded one.
func (x *executor) step(step *commandpb.Step, args *arguments) error {
	quoted := func(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }
	switch kind := step.Kind.(type) {
	case *commandpb.Step_Savepoint:
		return x.conn.Exec("SAVEPOINT " + quoted(kind.Savepoint))
	case *commandpb.Step_Release:
		return x.conn.Exec("RELEASE " + quoted(kind.Release))
	case *commandpb.Step_RollbackTo:
		return x.conn.Exec("ROLLBACK TO " + quoted(kind.RollbackTo))
	}
	x.clock.SetUnixNano(step.Time)
	x.conn.SeedRandom(step.Seed)
	type result struct{ code, rows, rowid int64 }
	var got result
	before := x.conn.TotalChanges()
	_, err := x.statement(step.GetStatement().GetSql(), args)
	if failed, is := err.(*sqlite.Error); is && isResult(err) && !x.conn.Autocommit() {
		got.code = int64(failed.Extended)
	} else if err != nil {
		return err
	} else if got.rowid = x.conn.LastInsertRowID(); x.conn.TotalChanges() != before {
		got.rows = x.conn.Changes()
	}
	if want := (result{int64(step.Extended), step.RowsAffected, step.LastInsertId}); got != want {
		return fmt.Errorf("its result is %+v, but the client has received %+v", got, want)
	}
	return nil
}

// statement executes the first statement of sql and returns its length.
func (x *executor) statement(sql string, args *arguments) (length int, err error) {
	if int64(len(strings.TrimSuffix(sql, ";"))) > x.state.limit(model.SettingMaxStatement) || strings.Contains(sql, "\x00") {
		return 0, errRefused
	}
	x.policy = policy{foreignKeys: x.state.setting(model.SettingForeignKeys) == "on"}
	defer func() { x.changesSchema = x.changesSchema || x.policy.changesSchema }()
	stmt, rest, err := x.conn.Prepare(sql)
	if err != nil || stmt == nil {
		return len(sql), err
	}
	defer stmt.Release()
	switch {
	case x.policy.refuses():
		return 0, errRefused
	case x.policy.snippet:
		return 0, errors.New("it calls snippet(), whose result may differ from that of the first release")
	}
	if err := args.bind(stmt); err != nil {
		return 0, err
	}
	m := &x.meter
	m.steps, m.counting = 0, true
	err = drain(stmt, nil)
	m.counting = false
	switch {
	case m.exceeded || x.conn.TotalChanges() > m.maxRows:
		return 0, errRefused
	case err != nil:
		return 0, x.checkFailure(sql, err)
	}
	return len(sql) - len(rest), x.policy.checkNames(x.conn)
}

// limitedFunctions matches the functions that fail for large arguments, which they did not in the first release.
var limitedFunctions = regexp.MustCompile(`(?i)jsonb?_patch|geopoly_(overlap|within)`)

// checkFailure returns the error of a statement. If a limit of this program may be its cause, the error is no result.
func (x *executor) checkFailure(sql string, failure error) error {
	if failed, is := failure.(*sqlite.Error); !is || failed.Code != sqlite.CodeError {
		return failure
	}
	name := limitedFunctions.FindString(sql)
	err := query(x.conn, "SELECT sql FROM sqlite_schema", func(row *sqlite.Stmt) error {
		name = max(name, limitedFunctions.FindString(row.ColumnText(0)))
		return nil
	})
	switch {
	case err != nil:
		return fmt.Errorf("reading the schema: %w", err)
	case name != "":
		return fmt.Errorf("it fails, possibly at the limit of %s(), which the first release did not have: %w", name, failure)
	}
	return failure
}
