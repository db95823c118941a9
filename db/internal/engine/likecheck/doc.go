// Package likecheck finds and repairs what a database has stored under the other meaning of LIKE and GLOB.
//
// Some builds of SQLite match a blob as text, and others never match one. The definitions of rsqld have the first meaning
// with the rule model.UniformLike, and the second one without it. No file records its meaning. So an index, a stored
// column or a CHECK that calls these functions can disagree with a row after an upgrade, a downgrade or a restore.
//
// [Conflicts] computes all of them for each row, and watches whether a blob has made a difference. A table without such a
// blob has no conflict, whatever else is wrong with it. [Repair] makes a copy agree with a meaning, and keeps all rows.
//
// The package reads only tables whose definitions mention LIKE or GLOB.
package likecheck
