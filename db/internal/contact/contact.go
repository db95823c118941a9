package contact

// Verb is the name of the verb. Its argument is the ID of a member.
const Verb = "contact"

// Answer is the row of the verb.
type Answer struct {
	// Heard reports that the member answers the leader, or is the leader.
	Heard bool `column:"heard"`
	// Pending reports that a transaction or a write of the user at this member could still succeed if the member
	// returned. It is false if Heard is set.
	Pending bool `column:"pending"`
	// Busy reports that a retry of a write could end worse than its first attempt. Either the leader is still executing
	// or answering a request of the user from this member, whose rows may be too large to be kept for a retry. Or a
	// long transaction has the write lock, which the entry that rules out the first attempt needs too. It is false if
	// Heard is set.
	Busy bool `column:"busy"`
	// Hangs reports that the member answers, but says that its disk does not. Heard is then false.
	Hangs bool `column:"hangs"`
	// Computes reports that a long read makes progress at that member all the same.
	Computes bool `column:"computes"`
}
