package command

import "github.com/rsqld/rsqld/db/command/commandpb"

// Decoder decodes commands.
//
// Deprecated: use [Decode].
type Decoder struct{}

// Decode is the function [Decode].
func (*Decoder) Decode(data []byte) (*commandpb.Command, error) { return Decode(data) }

// Reset has no effect.
func (*Decoder) Reset() {}
