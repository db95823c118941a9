// Package conflict describes why a concurrent transaction cannot commit.
//
// A check that finds a [Conflict] only returns it: it ends no transaction, and affects no other one. The same checks
// can therefore run on a view, whose conflicts are not final. Package txn decides whether a conflict ends the
// transaction, and package rowlock learns from its [Label] which statements should wait for each other.
package conflict
