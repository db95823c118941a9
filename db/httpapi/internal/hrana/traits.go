package hrana

import (
	"encoding/binary"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// traits is what a node needs to continue a stream whose transaction is lost. It fits into the padding of the
// stream token, because a node forwards no token of another length.
type traits uint32

const (
	traitTransaction traits = 1 << iota // a transaction is open for the client
	traitBegun                          // BEGIN has begun it, so that no RELEASE commits
	traitValues                         // the session has values, which are the following bits
	traitForeignKeys
	traitLegacyAlterTable
	switchesShift = iota
)

func (t traits) has(trait traits) bool { return t&trait != 0 }

func (t traits) when(holds bool) traits {
	if holds {
		return t
	}
	return 0
}

// traitsOf returns the traits of a stream, which are zero outside of a transaction.
func traitsOf(s *stream) traits {
	nesting := s.conn.TxInfo().Nesting
	if !nesting.Open() && !s.tx.afterRequest().seemsOpen() {
		return 0
	}
	state := s.conn.State()
	_, indexSize := binary.Uvarint(state)
	var values sqlpb.SessionValues
	if err := values.UnmarshalVT(state[indexSize:]); err != nil {
		panic(err) // State has encoded it
	}
	_, isSavepoint := nesting.Outermost()
	return traitTransaction | traitBegun.when(nesting.Open() && !isSavepoint) | traitValues.when(len(state) > indexSize) |
		traitForeignKeys.when(values.ForeignKeys) | traitLegacyAlterTable.when(values.LegacyAlterTable) |
		traits(values.Switches)<<switchesShift
}

// state returns the pragmas as the state of a session that has seen no log index.
func (t traits) state() []byte {
	state := []byte{0}
	if !t.has(traitValues) {
		return state
	}
	values := sqlpb.SessionValues{
		ForeignKeys: t.has(traitForeignKeys), LegacyAlterTable: t.has(traitLegacyAlterTable),
		Switches: uint32(t >> switchesShift),
	}
	encoded, err := values.MarshalVT()
	if err != nil {
		panic(err) // the message contains only numbers
	}
	if len(encoded) == 0 {
		encoded = []byte{1 << 3, 0} // field 1 is false, which differs from having no values
	}
	return append(state, encoded...)
}
