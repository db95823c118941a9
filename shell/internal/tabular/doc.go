// Package tabular reads a file with the rows of one table: separated values, a JSON array of objects, or JSON Lines.
//
// [Scan] reads the whole text and returns a [Plan]: the dialect, the records that are no rows, the columns, and how each column
// writes its numbers. [Plan.Rows] reads the text again and yields the rows. Neither keeps more than the first records in memory.
//
// A record is a JSON object, or a line of separated values, which continues while a quotation is open. Records are counted from
// the beginning of the file, whether they are rows or not.
//
// Scan decides only what the file proves. If two readings are plausible, it returns an error with the line, the value and the flag
// of .import that decides. What it decided is in [Plan.Summary], and what may surprise the user is in [Plan.Warnings].
//
// The numbers of separated values remain text, in the form of an SQL literal. The affinity of the column converts them, so they
// equal the same literal in a query.
//
// The package knows no database and no encoding: its input is UTF-8 without a byte order mark.
package tabular
