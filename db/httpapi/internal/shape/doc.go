// Package shape examines a JSON body before it is decoded. A value of two bytes can need a hundred in memory, so the
// protocols check their limits with the counts of its parts.
//
// For an invalid text, the counts include everything before the error. The decoder finds that error, and [Explain]
// words it.
package shape
