// Package ucd contains fixed editions of the Unicode Character Database.
//
// The tables of package unicode change with Go, and with them the results of regexp, strings.ToUpper and %q. The result
// of a log entry must not, so replicated code takes the properties of characters from here.
//
// The text files are derived from the Unicode Character Database (https://www.unicode.org/ucd), copyright Unicode,
// Inc., under the Unicode License v3. They must never change. A line has a kind and sets of hexadecimal code points:
//
//	class NAMES SET ADDED    a category or a script, and what it gains if case is ignored
//	cases SET                characters that differ only in their case
package ucd
