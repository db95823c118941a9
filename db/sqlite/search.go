package sqlite

import lib "modernc.org/sqlite/lib"

// searchFunctions are the placeholders that FTS5 replaces by its own functions. They only read, but SQLite does not
// mark them as innocuous.
var searchFunctions = []string{"match", "bm25", "highlight", "snippet", "fts5_get_locale"}

// TrustSearch decides whether the schema may use the functions of full-text search without ConfigTrustedSchema.
func (c *Conn) TrustSearch(trusted bool) {
	if c.db == 0 {
		return
	}
	for _, name := range searchFunctions {
		for _, f := range c.functions(name) {
			f.FfuncFlags &^= lib.SQLITE_FUNC_UNSAFE
			if !trusted {
				f.FfuncFlags |= lib.SQLITE_FUNC_UNSAFE
			}
		}
	}
}
