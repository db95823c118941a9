package cluster

import "github.com/rsqld/rsqld/raft"

// These are rows of verbs that only members use. Released members count their columns, so a new fact needs a new verb.

// AddressHint is a row of the verb address-hints.
type AddressHint struct {
	ID      raft.ID `column:"id"`
	Address string  `column:"address"`
}

// HTTPAddress is the row of the verb http.
type HTTPAddress struct {
	URL string `column:"url"`
}

// Admission is the row of the verb admit. It contains an encoded JoinAnswer.
type Admission struct {
	Answer []byte `column:"answer"`
}
