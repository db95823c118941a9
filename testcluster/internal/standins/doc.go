// Package standins has only tests. Those with the tag verify build the program in the directory calls twice, with the
// real drivers for SQLite and with the modules below db/standin, and compare what it prints. The real mattn/go-sqlite3
// needs a C compiler.
package standins
