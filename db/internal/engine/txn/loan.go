package txn

// Loan is the right to use the writer without its lock, for work that may take hours and can be discarded. Meanwhile
// Lock recalls the loan or waits for it, depending on its Mode.
type Loan struct {
	m        *Manager
	recall   func()
	returned chan struct{}
}

// Lend exchanges the lock for a Loan. recall must not block, and must make the borrower call Return soon.
func (h *Hold) Lend(recall func()) *Loan {
	defer h.Unlock()
	h.loan = &Loan{m: h.m, recall: recall, returned: make(chan struct{})}
	return h.loan
}

// Return exchanges the Loan for the lock. Any goroutine may call it, once.
func (l *Loan) Return() *Hold {
	l.m.mu.Lock()
	l.m.hold.loan = nil
	close(l.returned)
	return &l.m.hold
}
