// Package sqltext, which is for rsqld's own use, splits SQL text into tokens and statements as SQLite does. Code uses
// it that does not link SQLite, or that classifies a statement before it is prepared.
//
// A [Scanner] returns one [Token] after the other, by the rules of SQLite's tokenizer. A [Boundary] finds the end of a
// statement; a trigger contains semicolons that do not end it. [Split], [Skip] and [First] are the common uses of the
// two. [ParseControl] and [ParseSavepoint] recognize the statements of transactions, and a [Nesting] follows them.
// [Statements] yields the statements of a text. [ParseHead] returns the verb and the target of one, or the name and
// value of a pragma, and [Parameters] names its parameters. [ParseInsert] and [ParseUpsert] find the rows of an INSERT,
// so that ids can be added to them.
// Scanning, splitting and [ParseControl] allocate no memory.
//
// The package does not parse: only SQLite can decide whether tokens form a statement. For each statement that SQLite
// accepts, the tokens and the end of the statement are the same as SQLite's; the tests compare them.
package sqltext
