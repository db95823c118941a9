// Package tabular reads a file with the rows of one table: separated values, or JSON.
//
// [Scan] reads the whole text and returns a [Plan]: the dialect, the records that are no rows, the columns, and how
// each column writes its numbers. [Plan.Rows] reads the text again and yields the rows. The memory of both is bounded.
// A text with doubtful quotation marks or numbers is read a few more times.
//
// A record is a JSON value that is a row, or a line of separated values, which continues while a quotation is open.
// Records are counted from the beginning of the file, whether they are rows or not.
//
// Three rules hold for each plan:
//
//   - Each line is a row, the header, empty, or one of [Plan.Skipped]. [Plan.Account] counts them.
//   - No guess skips a record that has the shape of the rows. If two readings are plausible, Scan returns an error with
//     the first rows of each and the flags of .import that select it. What it assumes is in [Plan.Summary].
//   - A conversion to a number can be undone, or it is in [Plan.Warnings].
//
// Short numbers of separated values remain text, in the form of an SQL literal, which the affinity of the column
// converts. Reals with an exponent or many digits are converted here, so that each becomes the nearest REAL.
//
// The package knows no database and no encoding: its input is UTF-8 without a byte order mark.
package tabular
