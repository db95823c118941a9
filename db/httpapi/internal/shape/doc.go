// Package shape counts the parts of a JSON text without decoding it. A value of two bytes can need a hundred in memory, so the
// protocols check their limits with these counts before they decode a body.
//
// The package does not validate. For an invalid text, the counts include everything before the error.
package shape
