package store

import (
	"slices"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

func TestNextPath(t *testing.T) {
	for name, test := range map[string]struct {
		known evidence
		want  path
	}{
		"small":             {evidence{}, ordinary},
		"long commit":       {evidence{isLong: true}, rehearsed},
		"heavy script":      {evidence{isSuspect: true}, trial},
		"brief trial":       {evidence{isSuspect: true, isMeasured: true}, budgeted},
		"long trial":        {evidence{isSuspect: true, isLong: true}, rehearsed},
		"beyond its budget": {evidence{isSuspect: true, isMeasured: true, isLong: true}, rehearsed},
	} {
		if got := test.known.next(); got != test.want {
			t.Errorf("%s: got the path %d, want %d", name, got, test.want)
		}
	}
}

func TestBulkLoadsNeedNoTrial(t *testing.T) {
	for name, test := range map[string]struct {
		script            Script
		statements, bytes int
		want              bool
	}{
		"a load":          {Script{Heavy: true}, 64, 64 << 10, true},
		"not announced":   {Script{}, 64, 64 << 10, false},
		"a retry":         {Script{Heavy: true, Repeated: true}, 64, 64 << 10, false},
		"one large value": {Script{Heavy: true}, 1, 8 << 20, false},
		"small values":    {Script{Heavy: true}, 1000, 100, false},
	} {
		statements := slices.Repeat([]*sqlpb.Statement{{Args: make([]byte, test.bytes)}}, test.statements)
		test.script.Command = &commandpb.Command{
			Body: &commandpb.Command_Script{Script: &commandpb.Script{Statements: statements}},
		}
		if got := isBulk(&test.script); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
