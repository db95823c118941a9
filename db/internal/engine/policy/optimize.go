package policy

import (
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// The bits of the argument (https://sqlite.org/pragma.html#pragma_optimize).
const (
	OptimizeList    = 0x1
	OptimizeAnalyze = 0x2
	OptimizeLimit   = 0x10
	OptimizeAll     = 0x10000

	defaultOptimize = 0xfffe
)

// optimizeMask returns the argument of a PRAGMA optimize. It is 0 if the PRAGMA changes nothing.
func optimizeMask(a sqlite.Action) int64 {
	mask := int64(defaultOptimize)
	if a.HasArg2 {
		digits, isHex := strings.CutPrefix(strings.ToLower(a.Arg2), "0x")
		base := 10
		if isHex {
			base = 16
		}
		var err error
		mask, err = strconv.ParseInt(digits, base, 32)
		if err != nil {
			return 0 // as in SQLite
		}
	}
	if mask&OptimizeList != 0 || mask&OptimizeAnalyze == 0 || strings.EqualFold(a.DB, model.TemporarySchema) {
		return 0
	}
	return mask
}
