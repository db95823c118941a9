// Package longwrite lets all members execute a long write before it is proposed, so that its entry only commits and
// delays no reader and no other database. See "Long writes" in the engine's DESIGN.md.
//
// The leader holds the write lock of the database, and calls [Coordinator.Lead]. Three verbs connect it to a member:
//
//	leader                               member
//	  rehearse ID ----------------------> Join
//	  Part <----------------------------- rehearsal ID OFFSET   fetches the command, and starts the rehearsal
//	  AwaitEnd <------------------------- rehearsal_end ID      is answered when the entry is applied or discarded
//	  the answer of rehearse <-----------                       a Report, when the rehearsal has finished
//
// No message cancels a rehearsal, because it could be lost. A member asks the current leader until the write has ended
// there, catches up with the log, and discards the rehearsal unless an entry has adopted it by then. A new leader does
// not know the write, and so answers at once.
//
// The package takes no lock, proposes nothing, and knows no limit of time.
package longwrite
