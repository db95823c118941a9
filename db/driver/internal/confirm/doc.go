// Package confirm asks followers for their leader, so that a linearizable read at the leader takes one round trip.
//
// Such a read is valid if a quorum still had its leader after the read began. If the leader asks its followers, the
// question follows the read, which then takes two round trips. A client can ask them itself while its read is on the
// way. "Confirmed reads" in docs/contributing/protocol.md has the argument.
//
// A [Panel] has sessions at as many followers as the leader needs for a quorum. It belongs to one leader and one term,
// and ends with the first answer that names another one or is late. A [Source] keeps the Panel that the reads of a
// client share, and searches for the next one. Without a Panel, the leader confirms the reads.
//
// No clock decides whether a read is valid. Timers only decide how long it waits, and which followers are worth asking.
// The package does not know the answer of the leader: the caller must discard it unless [Question.Confirms] is true.
package confirm
