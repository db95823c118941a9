package writer

import (
	"errors"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/db/sqlite"
)

const (
	// StepsPerCount is the number of steps between two progress callbacks. Budgets are counted in multiples of it. It
	// is small, because a statement can compute a large value in a few steps.
	StepsPerCount = 100
	// RegistersPerCount is the number of registers that the meter visits on average for a row or a callback.
	RegistersPerCount = 256
	// lightOperations is the maximum number of operations in the statements of an ordinary script that can process a
	// large value.
	lightOperations = 1000
	// leastLightValue is the smallest limit for the values of an ordinary script in bytes. It is larger than all
	// records that FTS5 and R-tree keep in memory, so that the limit does not apply only to a node that has to read
	// them.
	leastLightValue = 128 << 10
	// endlessSteps is the number of nested steps of a statement, some minutes of work, after which a node gives up if
	// the execution version has no limit for them.
	endlessSteps = 4_000_000_000
)

// errEndless is doubtful, and so not a result by itself: the statement may have ended on another node.
var errEndless = errors.New("a view or trigger that a virtual table runs does not end")

// meter counts the work of an entry, compares it with the entry's budget and the limits of the cluster, and rejects
// rowids after which SQLite would choose a random one. The counts depend only on the entry and the rows before it:
//
//   - Steps are counted only while a statement of the entry runs. Those of its nested statements count if these can
//     run SQL of a user, except the ones that fill the caches of FTS5 and R-tree.
//   - SQLite's step counter is reset before each run, so that the progress callback is called at the same steps for new
//     and for cached statements.
//   - The schema is read when a statement is prepared, and not while it runs. The cache returns only statements that
//     were compiled for the schema in memory.
//
// The number of steps does not reflect the cost of large values. Therefore each progress callback and each changed row
// adds the size of the values in the statement's registers. This estimate of the processed bytes is the same on all
// nodes.
type meter struct {
	conn *sqlite.Conn
	// limits are those of the writer's state.
	limits *model.Settings
	// counting reports whether a statement of an entry is running.
	counting bool
	// steps counts the steps of the running statement. done counts the work of the entry, and budget bounds it.
	steps        int64
	done, budget model.Budget
	// unmeasured is the number of calls of addRegisters since it has measured the running statement.
	unmeasured int64
	// visited is the number of registers that were measured. Tests use it to check the cost of the meter.
	visited int64
	// operations is the number of operations of the entry that can process a large value.
	operations int64
	// nests reports whether the entry has nested statements with further such operations.
	nests bool
	// unlimited counts the nested steps of the running statement without the rule NestedLimits, up to endless.
	unlimited, endless int64
	// exactSteps is the number of steps of the entry at the top level, not rounded. Tests compare it.
	exactSteps int64
	// before is the value of total_changes() at the beginning of the entry.
	before int64
	// breach is the first error of the entry: ErrHeavy, a *LimitError or a *VetoError. It replaces the error of the
	// interrupted statement.
	breach error
}

// beginEntry resets the counts.
func (m *meter) beginEntry(b model.Budget) {
	m.steps, m.operations, m.done, m.budget, m.breach = 0, 0, model.Budget{}, b, nil
	m.before, m.nests, m.exactSteps = m.conn.TotalChanges(), false, 0
}

// lightValue returns the maximum size of a value in an ordinary script.
//
// SQLite calls no hook between the operations for one row. A statement of 50 KB can contain thousands of functions, of
// which each computes a value of 30 MB, so the progress callback would come after minutes or after the memory is
// exhausted. Therefore the product of the size and the number of such operations is limited to the setting
// sql.light_bytes.
func (m *meter) lightValue() int64 {
	if m.nests {
		return min(m.limits.MaxValue, leastLightValue)
	}
	return min(m.limits.MaxValue, max(leastLightValue, m.limits.Light.Bytes/max(1, m.operations)))
}

// run executes a statement, and counts its work.
func (m *meter) run(steps func() error) error {
	limit := m.limits.MaxValue
	if m.budget.Light {
		limit = m.lightValue()
	}
	if limit < m.limits.MaxValue {
		m.conn.Limit(sqlite.LimitLength, int(limit))
		defer m.conn.Limit(sqlite.LimitLength, int(m.limits.MaxValue))
	}
	m.steps, m.unlimited, m.unmeasured, m.counting = 0, 0, 0, true
	err := steps()
	var fromSQLite *sqlite.Error
	if limit < m.limits.MaxValue && errors.As(err, &fromSQLite) && fromSQLite.Code == sqlite.CodeTooBig {
		m.fail(model.ErrHeavy)
	}
	m.endStatement()
	return err
}

// endStatement ends the count. It adds the changed rows that changed does not see.
func (m *meter) endStatement() {
	m.counting = false
	m.done.Rows = max(m.done.Rows, m.conn.TotalChanges()-m.before)
	m.check()
	if m.breach != nil {
		m.conn.ClearInterrupt() // changed may have called Stop
	}
}

// addPrepare adds the cost of compiling a statement. The cost is the same for a cached statement.
func (m *meter) addPrepare(text string, stmt *sqlite.Stmt) {
	m.done.Steps += model.StatementSteps + int64(len(text))
	m.operations += int64(stmt.ValueOperations())
	m.nests = m.nests || m.countsNested(stmt)
	if m.budget.Light && m.operations > lightOperations {
		m.fail(model.ErrHeavy)
	}
	m.check()
}

// countsNested reports whether the limits apply to the nested statements of a statement.
func (m *meter) countsNested(stmt *sqlite.Stmt) bool {
	return stmt.NestsUserSQL() && model.NestedLimits.In(m.limits.Version)
}

// tick implements SQLite's progress callback. It returns true to interrupt the statement.
func (m *meter) tick() bool {
	nested := m.conn.InNestedUserSQL()
	if !m.counting || !nested && !m.conn.TopLevel() {
		return false
	}
	if nested && !model.NestedLimits.In(m.limits.Version) {
		m.unlimited += StepsPerCount
		if m.unlimited <= max(m.endless, m.limits.MaxSteps) {
			return false
		}
		m.fail(errEndless)
		return true
	}
	m.steps += StepsPerCount
	m.done.Steps += StepsPerCount
	m.addRegisters()
	m.check()
	return m.breach != nil
}

// changed implements SQLite's update hook. SQLite calls it for each inserted, updated or deleted row of a rowid table,
// including the internal tables of FTS5 and R-tree, but not for WITHOUT ROWID tables and DELETE without WHERE.
// endStatement counts these.
func (m *meter) changed(u sqlite.Update) {
	if !m.counting {
		return
	}
	if u.RowID > policy.RoomyRowID && u.Op != sqlite.OpDelete && !policy.AllowedRowID(u.Table(), u.RowID) {
		m.fail(&model.VetoError{Table: u.Table(), RowID: u.RowID})
	}
	m.done.Rows++
	if m.conn.TopLevel() {
		m.addRegisters()
	}
	m.check()
	if m.breach != nil {
		m.conn.Stop() // many large rows may be changed before the next tick
	}
}

// addRegisters adds the size of the values in the registers. A list of VALUES can have registers for each of its
// rows, so measuring all of them for each row would take quadratic time. A large statement is therefore measured less
// often, and each measurement counts for those that were left out.
func (m *meter) addRegisters() {
	m.unmeasured++
	registers := int64(m.conn.Registers())
	if !model.LinearMeter.In(m.limits.Version) || m.unmeasured*RegistersPerCount >= registers {
		m.done.Bytes += m.unmeasured * m.conn.RegisterBytes()
		m.unmeasured, m.visited = 0, m.visited+registers
	}
}

// check compares the work of the entry with its budget and the limits.
func (m *meter) check() {
	if m.done.Exceeds(m.budget) {
		m.fail(model.ErrHeavy)
	}
	switch l := m.limits; {
	case m.steps > l.MaxSteps && (l.MaxStepsSet || !m.budget.Stoppable):
		m.fail(model.TooLarge(model.SettingMaxSteps, l.MaxSteps, "steps of SQLite's virtual machine in one statement"))
	case m.done.Rows > l.MaxRows && (l.MaxRowsSet || !m.budget.Stoppable):
		m.fail(model.TooLarge(model.SettingMaxRows, l.MaxRows, "changed rows in one entry"))
	}
}

func (m *meter) fail(err error) {
	if m.breach == nil {
		m.breach = err
	}
}
