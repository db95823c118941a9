// Package txstate owns the transaction of a session: its phase, its options and its savepoints. The driver reports
// events to a [Tx], and asks it what follows from them. The package does no I/O.
//
//	phase    the node has                       event         if the node is lost, the transaction
//	unsent   nothing                            Defer Rewind  is not affected
//	begun    the Begin                          Begin         begins again
//	blank    the Begin, and a statement to try  Accept Use    begins again if that leaves early, or else fails
//	locked   the write lock or a snapshot       Begin         begins again
//	read     executed a statement               Use Execute   fails
//	written  executed one that may write        Execute       fails, and so does its Rollback
//	changed  changed rows                       Change        fails, and so does its Rollback
//
// A transaction that fails keeps its phase. It ends only by End, or because its node reports that, so no failure of an
// attempt turns its next statement into a write of its own.
package txstate
