// Package vector contains the formats and the arithmetic of vector search. Names and formats are those of libSQL.
//
// Distances can be stored, so every function returns the same bits on every architecture. A change of a result, or of the
// text of an error, needs a new execution version.
//
// The package does not know SQLite. Package sqlite makes SQL functions of it.
package vector
