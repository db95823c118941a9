package archive

import (
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The result chains of execution version 6 do not cover the results of inexact functions, so they cannot confirm the
// restore of an archive from another platform.
func TestOldArchiveOfOtherPlatform(t *testing.T) {
	for _, test := range []struct {
		version     uint32
		value, want string
	}{{6, "sqrt(4)", "2.0"}, {6, "exp(0)", "suspect"}, {7, "exp(0)", "1.0"}} {
		config := engine.Config{Dir: filepath.Join(t.TempDir(), "db"), AnyPlatform: true, Logger: slog.New(slog.DiscardHandler)}
		set, err := engine.OpenSet(config)
		if err != nil {
			t.Fatal(err)
		}
		defer set.Close()
		n, store := &node{TB: t, Set: set, now: epoch0, dir: config.Dir}, memory{}
		p := n.foundWith(&sqlpb.Execution{Version: test.version, Fingerprint: make([]byte, 32)}).as(1, store).ship()
		n.run("insert into t(b) values (" + test.value + ")")
		p.ship()
		h, err := readEpoch(t.Context(), store, "c", "0")
		if err != nil {
			t.Fatal(err)
		}
		if got := rowsAt(t, store, h, "default", 0); got != test.want {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}
