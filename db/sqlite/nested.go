package sqlite

// nest permits a function that SQLite has called to run internal statements, until it calls end. Their steps and their
// effort do not count for the calling statement.
func (c *Conn) nest() (end func()) {
	calling, running, effort, columns := c.calling, c.running, c.hooks.effort, c.vectors.columns
	c.calling, c.running = false, 0
	return func() { c.calling, c.running, c.hooks.effort, c.vectors.columns = calling, running, effort, columns }
}

// bound compiles an internal statement and binds its arguments. It does not use the cache, whose content must not change
// while a statement runs. The caller must finalize the statement.
func (c *Conn) bound(sql string, args ...Value) (*Stmt, error) {
	s, _, err := c.prepare(sql, true, 0)
	if err != nil {
		return nil, err
	}
	for i, arg := range args {
		if err := s.Bind(i+1, arg); err != nil {
			s.finalize()
			return nil, err
		}
	}
	return s, nil
}

// eachRow runs an internal statement and calls visit for each row.
func (c *Conn) eachRow(sql string, visit func(*Stmt), args ...Value) error {
	s, err := c.bound(sql, args...)
	if err != nil {
		return err
	}
	defer s.finalize()
	for {
		row, err := s.Step()
		if err != nil || !row {
			return err
		}
		visit(s)
	}
}
