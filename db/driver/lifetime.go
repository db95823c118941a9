package driver

// database/sql closes a Connector while connections that have left the pool are still at work, and promises that they
// can finish. They may need another node for that, so the Connector ends with the last of them.

// Close refuses new sessions and closes the existing ones. [database/sql.DB.Close] calls it. If database/sql is still
// using sessions, Close returns at once, and the sessions are closed when these queries and transactions have finished.
func (c *Connector) Close() error {
	c.closing.Store(true)
	if c.inUse.Load() == 0 {
		c.shutDown()
	}
	return nil
}

// shutDown closes all streams. It may be called several times.
func (c *Connector) shutDown() {
	c.mu.Lock()
	c.streams.close()
	c.mu.Unlock()
	c.tasks.Wait()
}

// background runs a task for which shutDown waits. After shutDown it does nothing.
func (c *Connector) background(task func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.streams.ctx.Err() == nil {
		c.tasks.Go(task)
	}
}

// setInUse records whether database/sql has taken the session from its pool.
func (c *Conn) setInUse(inUse bool) {
	if !c.pooled || c.inUse == inUse {
		return
	}
	c.inUse = inUse
	if inUse {
		c.connector.inUse.Add(1)
	} else if c.connector.inUse.Add(-1) == 0 && c.connector.closing.Load() {
		c.connector.shutDown()
	}
}
