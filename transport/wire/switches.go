package wire

// These are the bits of SessionValues.switches that clients set themselves. Each has the effect of a pragma.
const (
	SwitchLikeBlobs     = 4   // like_blobs=on
	SwitchNoLocalTime   = 8   // local_time=off
	SwitchRequestedKeys = 16  // foreign_keys=on
	SwitchNoLikeBlobs   = 64  // like_blobs=off
	SwitchQuotedStrings = 128 // quoted_strings=on
)
