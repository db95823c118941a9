// Package policy decides which statements may run. A [Preparer] compiles a statement, classifies it, and records its
// [Analysis]. It refuses statements whose effect could differ between replicas, and those whose compilation would take
// too long.
//
// The package is replicated: accepting or refusing one more statement needs a new execution version. It executes no
// statement of a user, and reads no clock, file or random number.
package policy
