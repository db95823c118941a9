package sqlite

import (
	"strings"

	lib "modernc.org/sqlite/lib"
)

// ExecWithout is like Exec, but its statements do not see a table or view of the main database, which need not exist.
// SQL that SQLite generates then finds the table-valued function of that name. The schema must be loaded and current.
func (c *Conn) ExecWithout(table, sql string) error {
	if c.db == 0 {
		return ErrClosed
	}
	for sql != "" {
		s, tail, err := c.prepareWithout(table, sql)
		if err != nil || s == nil {
			return err
		}
		if err := s.drain(); err != nil {
			return err
		}
		sql = tail
	}
	return nil
}

// prepareWithout compiles a statement while the key of the table in SQLite's hash table is the empty end of its name.
func (c *Conn) prepareWithout(table, sql string) (*Stmt, string, error) {
	stamp := c.SchemaStamp()
	for p := c.schema(0).FtblHash.Ffirst; p != 0; p = at[lib.THashElem](p).Fnext {
		entry := at[lib.THashElem](p)
		if name := terminated(entry.FpKey); len(name) == len(table) && strings.EqualFold(string(name), table) {
			entry.FpKey += uintptr(len(table))
			s, tail, err := c.prepare(sql, true, 0)
			if c.SchemaStamp().generation == stamp.generation { // otherwise SQLite has freed the entry
				entry.FpKey -= uintptr(len(table))
			}
			return s, tail, err
		}
	}
	return c.prepare(sql, true, 0)
}
