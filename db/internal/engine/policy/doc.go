// Package policy decides which statements may run. A [Preparer] compiles a statement, classifies it, and records its
// [Analysis]. It refuses statements whose effect could differ between replicas, and those whose compilation would take
// too long.
//
// The package is replicated: accepting or refusing one more statement needs a new execution version. It executes no
// statement of a user, and reads no clock, file or random number.
//
// # Table rebuilds
//
// Migration tools copy a table T, drop it, and rename the copy. Such a DROP TABLE must not execute the ON DELETE
// actions of the referring rows. It counts as a rebuild if a newer table looks like a copy of T. The more the name or
// the age of that table suggests a copy, the less of its content must agree:
//
//   - It has a name such as new_T, __new_T, _alembic_tmp_T or T__temp, or T has its name with an affix such as _old.
//   - The same transaction has created it, but not T. It has most columns of T and some rows, or as many columns and
//     rows as T.
//   - Its whole name is a word such as new or tmp, and it has most columns and the number of rows of T.
//   - It has any name, the key and most columns of T, and its first 16 rows are rows of T. A fresh backup of T is such
//     a table too, because some rebuilds create T again and fill it from there.
//
// A copy with an unrelated name is therefore missed if it converts values or renames half of the columns. A session
// that has asked for foreign keys always gets the actions. One that only turns them on again after it has turned them
// off has not asked. In a transaction, package writer checks what has come of either decision.
package policy
