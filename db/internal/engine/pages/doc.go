// Package pages reads the pages of a SQLite file (sqlite.org/fileformat2.html), and clears their unused bytes.
//
// SQLite leaves deleted values in the unused parts of pages, some even with PRAGMA secure_delete. [Scrubbed] returns
// the same database with zeros there. It needs no walk of the trees, because every database of rsqld has pointer maps,
// which tell what each page is.
//
// # What it does not do
//
// It does not find damage: it trusts what a page says of itself, and leaves a page as it is if that is impossible. So
// its result must get an integrity check. It does not clear free pages, which the caller removes. It does not know what
// SQLite still uses: the rowids that divide the pages of a table, and the words of a full-text index until their merge.
package pages
