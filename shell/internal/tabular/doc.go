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
//   - Unless an option says so, no value is left out, and no number gets another whole part. Any other conversion to a
//     number can be undone, or it is in [Plan.Warnings].
//
// Short numbers of separated values remain text, in the form of an SQL literal, which the affinity of the column
// converts. Reals with an exponent or many digits are converted here, so that each becomes the nearest REAL.
//
// The package knows no database and no encoding: its input is UTF-8 without a byte order mark.
//
// # Separators and spaces
//
// The separator is a comma, a semicolon, a tab or |, or the one that a first line such as sep=; names. Spaces count as
// separators only between quoted values or columns of numbers. Lines may end with LF, CR LF or CR.
//
// If every separator is followed by a space, as in "Oslo, Norway", that space is dropped. Spaces and tabs between a
// closing quotation mark and the separator are padding. Nothing else is trimmed.
//
// # Lines that are no rows
//
// Exported reports often contain titles, units or totals:
//
//   - An empty line, or one with only separators, is left out. In a file with one column, an empty line before the last
//     row is an empty value.
//   - A title above the header is skipped if it has fewer values than the header, and not the shape of the rows.
//     Otherwise it is an error.
//   - A comment with # is skipped. It is loaded with a warning if it has as many values as a row.
//   - A repetition of the header above numbers, and a final Ctrl-Z, are skipped.
//   - A row with too few values gets NULL for the rest, with a warning. If it is shorter than all others and ends the
//     file without a line end, the file may be cut off, which is an error.
//   - A row with too many values is an error, because a separator in a value may have shifted the others.
//   - Units below the header, and totals or a note below the rows, are errors. A line that may well be a row is loaded
//     with a warning, such as a last one that equals the sums above it and has no label like Total.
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
// Equal names get numbers, and an empty column without a name is left out. R writes a header with one name less than
// each row has values. The first column is then called row_names, with a warning.
//
// # Numbers
//
// In a new table, numbers with leading zeros and telephone numbers with + stay text. With a warning, so do numbers with
// more digits than an INTEGER or a REAL can hold, numbers with a unit, and numbers among texts such as n/a. The same
// holds for what looks like codes: 1.1 beside 1.10, 12E4 without any fraction, "2,1" among integers, and "101,102,103".
// In an existing table, a numeric column gets a warning if it receives text, or if its type changes the digits of a
// value, as when 00601 becomes 601. It is an error if the column would round the whole part of a number.
//
// A column of numbers gets a warning if two of its texts become the same number, such as 3 and 3.0 or 0.1 and
// 0.10000000000000001, or if a last zero is lost among fractions of different lengths, such as 1.9 and 1.10. A long
// fraction of 16 or 17 digits is a computed REAL, and gets a warning if its last digit is rounded.
//
// Each column has one decimal separator. For a column that shows none:
//
//   - Like 1,234: as the other columns show, and an error if they do not.
//   - Like 1.234: an error if another column has decimal commas. A decimal point if another column shows one, if all
//     numbers have this form, no semicolons separate them and the column is not INTEGER, or in a column for fractions
//     in an export. Otherwise an error.
//
// # JSON
//
// The layout of a file decides what its rows are:
//
//   - [{…}, {…}] and JSON Lines: the objects.
//   - {"result": {"records": [{…}]}}: the elements of the only array of objects or arrays. The other members are
//     reported as skipped. With several arrays, the error names the --path of each.
//   - {"AD": {…}, "AE": {…}}: the objects, with a column for their keys.
//   - [["name", "n"], ["a", 1]], or an array in each line: the arrays. The first one has the names, or else a member
//     "columns" beside them.
//   - {"name": {"0": "a"}, "n": {"0": 1}}, as pandas writes it: a row for each inner key, with at most 500 columns.
//   - ["a", "b"], or {"cats": ["a", "b"]} without other members: the values, in the column "value" or in the only
//     column of the table.
//   - Any other object is one row. If it has the columns of the existing table, and rows inside it fill as many, the
//     error names the option for each reading.
//
// Strings become TEXT, and numbers stay numbers unless they have too many digits. A new column with both has no type,
// so that each value keeps its own. Python's NaN becomes NULL with a warning. SQLite ignores the case of column names,
// so members such as e and E of one object get numbers.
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
