package model

import "github.com/rsqld/rsqld/db/internal/command/commandpb"

// RandomKey is the secret from which a script or a transaction derives its random numbers, together with the seed of
// the command or the step. Unlike that seed, it enters neither a result nor the result chain. Zero selects the
// predictable numbers of the execution versions before SecretRandom.
//
// The version at the proposal thus decides, also if it has changed before the entry. The client of a transaction has
// seen its numbers by then.
type RandomKey = [2]uint64

// KeyOfScript returns the key of a script, which may be nil.
func KeyOfScript(s *commandpb.Script) RandomKey { return RandomKey{s.GetKeyLow(), s.GetKeyHigh()} }
