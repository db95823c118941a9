// Package policy decides which statements may run. A [Preparer] compiles a statement, classifies it, and records its
// [Analysis]. It refuses statements whose effect could differ between replicas, and those whose compilation would take
// too long.
//
// The package is replicated: accepting or refusing one more statement needs a new execution version. It executes no
// statement of a user, and reads no clock, file or random number.
//
// # Dropped tables
//
// DROP TABLE runs without foreign keys, so that it changes no other table. Package writer checks at the end of the
// transaction that no row has lost its parent. replay_old.go has the guesses with which earlier execution versions chose
// such drops, because their logs must still replay.
package policy
