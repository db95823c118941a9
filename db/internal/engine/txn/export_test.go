package txn

// AtExecution makes the goroutine of a call run f at each execution of a statement, also in a replay.
func (m *Manager) AtExecution(f func()) { m.atExecution = f }

// Preempt interrupts the running call on the writer, as an applier does that has waited too long.
func (t *Transaction) Preempt() { t.interruptStatement(errPreempted) }

// BeginKill does the part of Kill that does not wait for the running call.
func (t *Transaction) BeginKill(why error) {
	t.markEnded(why)
	t.viewer.leave()
}

// ReservedTables returns the number of tables in which ids are reserved for the current schema.
func (h *Hold) ReservedTables() int { return len(h.m.keys.Tables(h.schema())) }

// MarkEnded does the first step of Kill, which does not interrupt a view yet.
func (t *Transaction) MarkEnded(why error) { t.markEnded(why) }

// FindsQuery reports whether the transaction reads far enough into a write to find its query.
func (t *Transaction) FindsQuery(text string) bool { return t.describe(text).hasQuery }

// ForgetResults violates the first invariant.
func (t *Transaction) ForgetResults() { t.readSet.statements = nil }
