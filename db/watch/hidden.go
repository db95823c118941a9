package watch

import "log/slog"

// Hidden is an attribute that keeps a record of the log out of the journal, which every user of the console can read.
// It marks records that name users or addresses, and those that are no events of the cluster. Logs do not show it.
var Hidden = slog.Any("hidden", nothing{})

// nothing resolves to an empty group, which handlers omit.
type nothing struct{}

func (nothing) LogValue() slog.Value { return slog.GroupValue() }
