// Package usage notes what the running request of a session waits for, and how many rows it has scanned. It also
// counts the [Executions] of the statements of transactions.
//
// A session puts its [Tracker] into the context of its requests. Code that may block declares why, and needs to know
// nothing about sessions:
//
//	defer usage.Begin(ctx, usage.Commit).End()
//
// The notes are for operators. No decision and no result of an entry depends on them.
package usage
