package hrana

// The driver knows the transaction that the cluster has. A txState adds what the client may still believe after that
// transaction has ended. Many clients have one stream for the life of their process, so three rules must hold:
//
//  1. A write that the client believes to be in a transaction never commits alone.
//  2. A success means that the rows are stored, or that the transaction is still open (closing.go).
//  3. After a failed COMMIT the client can read, and write after one further error, unless that would break rule 1.
type txState struct {
	phase phase
	// isToldOpen reports that the last state that the client has read was "open". The client for Rust keeps this
	// answer, and its binding for Python omits BEGIN because of it.
	isToldOpen bool
	// release is the savepoint whose release ends a lost transaction, or zero.
	release savepointHash
	// unbegun is the error that has kept a transaction of the current HTTP request from beginning, or nil. The rest of
	// the request fails with it, because its writes would commit one by one.
	unbegun *failure
}

type phase byte

const (
	agreed   phase = iota // the client and the driver have the same transaction, or none
	dropped               // the error of a statement in this request has ended the transaction, as OR ROLLBACK does
	ended                 // it is over, but some clients still send ROLLBACK
	refusing              // it was aborted, and a write of this request has failed because of that
	aborted               // an error has ended it that would leave it open in SQLite
	lost                  // its stream is gone, and the client does not know that
	declared              // the same, but the client has said so
	reported              // the same, and a statement has failed because of that
)

// kind is what a statement means to a txState.
type kind byte

const (
	kindRead kind = iota
	kindWrite
	kindBegin
	kindCommit // or the last RELEASE
	kindRollback
)

// verdict says what happens to a statement.
type verdict byte

const (
	pass    verdict = iota // the driver executes it
	deny                   // it fails
	grant                  // it succeeds without an effect
	confirm                // grant, unless that would confirm provisional results
)

// transitions contains the verdict and the next phase for each phase and kind.
var transitions = [...][kindRollback + 1]struct {
	verdict verdict
	next    phase
}{
	// read, write, BEGIN, COMMIT, ROLLBACK
	agreed:   {{pass, agreed}, {pass, agreed}, {pass, agreed}, {pass, agreed}, {pass, agreed}},
	dropped:  {{pass, dropped}, {pass, agreed}, {pass, agreed}, {pass, agreed}, {pass, agreed}},
	ended:    {{pass, ended}, {pass, agreed}, {pass, agreed}, {deny, ended}, {grant, agreed}},
	refusing: {{pass, refusing}, {deny, refusing}, {pass, agreed}, {deny, refusing}, {grant, agreed}},
	aborted:  {{pass, aborted}, {deny, refusing}, {pass, agreed}, {deny, aborted}, {grant, agreed}},
	lost:     {{deny, reported}, {deny, reported}, {deny, reported}, {deny, ended}, {confirm, agreed}},
	declared: {{deny, reported}, {deny, reported}, {deny, reported}, {deny, ended}, {grant, agreed}},
	reported: {{deny, reported}, {deny, reported}, {pass, agreed}, {deny, ended}, {grant, agreed}},
}

// step returns the verdict on the next statement.
func (t *txState) step(k kind) verdict {
	transition := transitions[t.phase][k]
	t.phase = transition.next
	return transition.verdict
}

// loseSavepoint reports whether a SAVEPOINT would use up the one error of rule 3. The client may have queued its writes
// already, so it begins a lost transaction instead.
func (t *txState) loseSavepoint(name savepointHash) bool {
	if t.phase != aborted && t.phase != refusing {
		return false
	}
	t.phase, t.release = reported, name
	return true
}

// afterRequest returns the state in which the next HTTP request begins.
func (t txState) afterRequest() txState {
	switch t.unbegun = nil; {
	case t.isToldOpen && (t.phase == dropped || t.phase == refusing):
		t.phase = aborted
	case t.phase == dropped:
		t.phase = agreed
	case t.phase == refusing:
		t.phase = ended
	}
	return t
}

// seemsOpen reports whether a transaction that has ended is still open for the client.
func (t txState) seemsOpen() bool { return t.phase == aborted || t.isLost() }

// isLost reports whether the client has yet to end a transaction whose stream is gone.
func (t txState) isLost() bool { return t.phase >= lost }

// awaitsRelease reports whether RELEASE can end a lost transaction. A state token has no room for its savepoint.
func (t txState) awaitsRelease() bool { return t.isLost() && t.release != 0 }
