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
//
// # Quotation marks and backslashes
//
// Scan compares the readings over the whole file:
//
//   - Only quoting gives rows: quoted.
//   - A quotation has no proper end, and each line is a row: not quoted, with a warning; an error if the file looks
//     like a damaged one that quotes.
//   - The lines of a quoted value have the shape of rows, and no more values need quoting: an error. With commas,
//     lines that look like prose are one value, with a warning.
//   - Some values are quoted, and others have marks that no program would write: an error.
//   - Quoted values contain \": with backslash escapes.
//   - Tabs, and each backslash may be an escape of MySQL or PostgreSQL, such as \t or \n: the backslashes are kept
//     with a warning; an error if the file also has \N.
//
// # Headers
//
// A line such as name, above Bob,30 is an error too, because it may be a title, the header or a row. If all values
// are text, nothing shows whether the first line is a header. The shell assumes it, and prints that. It does the same
// if the only sign is one name with a digit above a few numbers, because A7 may be a code.
//
// # Numbers
//
// A column of numbers gets a warning if two of its texts become the same number, such as 3 and 3.0 or 0.1 and
// 0.10000000000000001, or if a last zero is lost among fractions of different lengths, such as 1.9 and 1.10. A long
// fraction of 16 or 17 digits is a computed REAL, and gets a warning if its last digit is rounded.
//
// Each column has one decimal separator. For a column that shows none:
//
//   - Like 1,234: as the other columns show. If they do not: thousands with a warning in a file with commas, and
//     otherwise an error.
//   - Like 1.234: a decimal point; an error if another column has decimal commas.
//   - Like 1.234, separated by semicolons, and no column shows a decimal point: an error; in an existing column for
//     fractions, a decimal point with a warning.
//
// # Exports of the shell
//
// A file has the form of an export of the existing table if its header has exactly the names of the columns, its
// lines, quotation marks and numbers are as the shell writes them, and no rowid or NOT NULL column is empty. Unless
// --empty decides, an empty value in a column of text is read by the first rule that applies:
//
//   - The column is NOT NULL: an empty text.
//   - The file has "", or has the form of an export and a blob: NULL.
//   - The file does not have the form of an export: an empty text.
//   - In these columns, the first 10,000 rows of the table have an empty text and no NULL: an empty text, with a
//     warning.
//   - Any other: NULL, with a warning.
//
// In a file with the form of an export:
//
//   - A line without values is a row of NULL, unless the table has a key or a NOT NULL column.
//   - A line that looks like totals or units is a row, with a warning.
//   - Texts such as 1,234 and "" in a column of numbers get a warning. They stay texts in CSV with "" and several
//     columns, and in a JSON array of several rows as the mode json writes it. Otherwise they become numbers and
//     NULL, because other programs write such files too; --type NAME=TEXT keeps them.
package tabular
