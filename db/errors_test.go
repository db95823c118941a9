package db_test

import (
	"errors"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The methods of a node return a *db.Error, not the type that its parts use.
func TestErrorsOfNode(t *testing.T) {
	n, err := db.Open(t.Context(), db.Machine{DiskSpace: func() (free, size int64, err error) { return 1 << 29, 1 << 40, nil }}.Apply(db.Config{Data: t.TempDir(), Listen: "127.0.0.1:0", DiskReserve: 1 << 30}))
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close(t.Context())
	_, noMember := n.HTTPAddress(t.Context(), 99)
	for class, err := range map[sqlpb.Class]error{sqlpb.Class_CLASS_STALE: n.Ready(t.Context(), time.Second), sqlpb.Class_CLASS_NO_QUORUM: noMember} {
		if e, ok := errors.AsType[*db.Error](err); !ok || e.Class != class || e.Error() == "" {
			t.Errorf("got %#v, want class %v", err, class)
		}
	}
}
