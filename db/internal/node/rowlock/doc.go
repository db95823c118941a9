// Package rowlock lets concurrent transactions wait for each other's rows, so that few of them have a conflict.
//
// Suppose that two clients, A and B, run this transaction at the same time:
//
//	SELECT balance FROM account WHERE id = 7;
//	UPDATE account SET balance = 90 WHERE id = 7;
//	COMMIT;
//
// Without locks both read 100, and the second commit fails. With them:
//
//  1. A calls [Manager.Lock] before its SELECT. The text gives the key of the lock, "account, id = 7" (label.go), and
//     its mode: the columns that the statement reads and writes (mode.go).
//  2. Earlier transactions have written balance after this SELECT. So A also gets the intent to write that column, as
//     SELECT FOR UPDATE would give it in other databases (profile.go).
//  3. The mode of B conflicts with that intent, so its request waits in the queue of the lock (queue.go).
//  4. A commits and calls [Manager.Unlock]. B is granted the lock, and reads 90.
//
// The locks are advisory: only the validation in package txn decides whether a transaction commits. Keys and modes may
// therefore be estimates, and no call fails. A request is granted anyway after a timeout, or if it would complete a
// deadlock. An idle holder loses its lock when its lease ends.
package rowlock
