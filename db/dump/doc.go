// Package dump, which is for rsqld's own use, writes a SQLite database as SQL text. It also describes how to copy the
// rows of a database to another one.
//
// # Model
//
// A [Schema] describes everything except the rows: tables, each with a SELECT for all values that an INSERT needs,
// indexes, views and triggers. [Read] reads it from a connection. [Write] writes the schema and the rows as a script.
// [Copy] writes them to another database. [ModuleAdvice] and [ReplaceCollations] tell a user how to convert what a
// cluster cannot store. [DropVectorGraphs] and [WithoutVectorGraphs] remove what only libSQL needs for a vector index.
//
// The script has the form of sqlite3's .dump (sqlite.org/cli.html#converting_an_entire_database_to_a_text_file):
// foreign keys off, one transaction. It differs where sqlite3 would lose information or needs a writable schema:
//
//	rowids                  written if no column contains them, except beside 2,000 columns, the most in a statement
//	texts                   with NUL, CR or invalid UTF-8: CAST(X'…' AS TEXT)
//	reals                   enough digits for the same value
//	FTS5, R-tree, geopoly   CREATE VIRTUAL TABLE and INSERT statements
//	FTS5 without own text   the same, with texts that give its index (see [Table.FindTexts]); if there are none, its
//	                        shadow tables with a writable schema, as in sqlite3
//	order                   tables, indexes, views, virtual tables, triggers
//	statistics              ANALYZE, if there are any
//	header                  user_version and application_id
//
// # Contract
//
// The connection must see a single state of the database while Write runs. Write keeps one row in memory, and uses
// temporary tables for full-text indexes. SQLite creates the same schema, rows, rowids and results of searches from
// the script, but not the same pages.
//
// # Limits
//
// The package does not execute scripts; SQLite does. It creates virtual tables of unknown modules without their rows.
//
// A row that fails a CHECK constraint or a generated column is dumped, but does not load.
//
// The shell cannot write the shadow tables of a cluster, so it loads each full-text index from texts. If a row was
// indexed twice, it warns that phrases or ranks may differ. The index of a trigram table with detail=none or
// detail=column can only be built from its content: the shell warns if that gives another index, and refuses the dump
// if there is no content. A restore of the dump keeps every index as it is.
package dump
