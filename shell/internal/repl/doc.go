// Package repl, which is for rsqld's own use, is the interactive SQL shell. It reads statements and dot commands from a
// terminal or a script, sends them to a cluster one after the other, and prints the results.
//
// # Model
//
// A Shell uses a Client, which is a session with the cluster. A Splitter divides the input into statements. A line that
// begins with a dot and does not continue a statement is a Command. A renderer prints results; there is one for each of
// the Modes. Interact reads from an Editor, Script from a file or a pipe. Both run the same statements and commands.
//
// A session has one database. .use therefore replaces the Client, and with it all that the shell knows about the database.
//
// # Contract
//
// Results are written to Stdout, everything else to Stderr: errors, hints, warnings, progress. Rows are printed when
// they arrive and are not stored. Only the modes box, table and column keep up to 2,000 rows to measure the widths of
// their columns. A table that does not fit the terminal is printed as records.
//
// The exception is a result for the pager, which is copied to a temporary file so that the node does not wait for the
// user. By default, only a typed query that exceeds the screen is paged, and not in a transaction.
//
// A line that users of sqlite3, psql or mysql type, such as \dt, runs the dot command that it means. Scripts cannot run
// commands of the operating system.
//
// A Script ends at its first error with exit code 1, unless Options.KeepGoing is set. An error is one line with the
// reason, followed by the place in the source and a hint, if there are any.
//
// An interrupt (Ctrl-C) cancels the running statement, also on the server. A script then ends with exit code 130. A
// second interrupt before the statement has ended calls Options.Abort.
//
// A script that begins like a dump of sqlite3 is loaded in two steps. The shell first executes it on a plain database
// in a temporary file. It then sends the content of that database in one atomic request, or in parts if that is too large.
// Errors of the dump are therefore found before the cluster changes. If the script turns out to contain anything that a
// dump does not, or to use an object of the cluster, it runs on the cluster statement by statement instead.
//
// The rows of such parts and those of .import go through a feeder. Its requests grow while nobody else writes to the
// database, because each commit writes all pages of an index that it has changed.
//
// Scripts and the files of .restore may be compressed with gzip. If the first line end outside of quotes is CR LF, as
// in a file saved on Windows, each CR LF is read as LF. If it is LF, string literals keep every CR.
//
// EndInput rolls back a transaction that the input has left open. For a script that is an error.
//
// Pasted text is not changed, whatever tabs and control characters it contains, and runs when the user presses Enter.
// Whatever one Enter submits ends at its first error, which also discards the input that is waiting. The history
// recalls SQL as one line with the same tokens. Bytes that the line editor cannot display are shown as literals.
// Text that Ctrl-C has discarded can be recalled too, but is not written to the history file.
//
// .backup and .dump write to a temporary file in the same directory and rename it when it is complete.
//
// .import examines the whole file with package tabular. It then sends the rows in order, in INSERT statements of limited size,
// each of which is atomic. After an error the table contains the beginning of the file, and the error tells where to continue.
//
// Conflict clauses and triggers can leave a table with fewer rows than the file has, and a warning tells how many.
// SQLite does not count the rows that ON CONFLICT REPLACE deletes, so the shell counts the table before and after the
// import, and the writes of other clients change that number. For a view with INSTEAD OF triggers, all rows count as
// imported.
//
// # Limits
//
// The shell parses SQL only to find the ends of statements, to recognize a dump and to complete words. Completion and
// hints use a copy of the schema that may be outdated; nothing else depends on it.
// The shell never repeats a statement: the Client
// repeats requests if that is safe.
package repl
