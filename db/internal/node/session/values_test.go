package session

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// SQLite applies a pragma when it prepares it. So the client gets the values up to the first write or error, even if
// the request is never executed, and gets none if it has them already.
func TestValuesAfterClassify(t *testing.T) {
	s := offlineSession(t, identity.RoleWrite)
	for text, want := range map[string]*sqlpb.SessionValues{
		"select 1": nil,
		"create table t(a); pragma foreign_keys=off":       nil,
		"selec; pragma foreign_keys=off":                   nil,
		"pragma foreign_keys=off":                          {LastInsertRowid: 7},
		"pragma foreign_keys=off; create table t(a)":       {LastInsertRowid: 7},
		"pragma foreign_keys=off; selec":                   {LastInsertRowid: 7},
		"pragma foreign_keys=off; pragma foreign_keys=yes": {LastInsertRowid: 7, ForeignKeys: true},
		"pragma legacy_alter_table=on":                     {LastInsertRowid: 7, ForeignKeys: true, LegacyAlterTable: true},
	} {
		e := executionOf(s, &sqlpb.Execute{SessionValues: &sqlpb.SessionValues{LastInsertRowid: 7, ForeignKeys: true}}, text)
		_, failed := e.classify(t.Context())
		got := e.changedValues()
		if got != nil {
			got.Switches = 0 // they depend on the execution version
		}
		if !proto.Equal(got, want) {
			t.Errorf("%s: got %v after %v, want %v", text, got, failed, want)
		}
	}
}

// A new session learns the defaults with its first answer, so that a later change of the settings does not affect it.
func TestValuesOfNewSession(t *testing.T) {
	s := offlineSession(t, identity.RoleWrite)
	if got := executionOf(s, &sqlpb.Execute{}).changedValues(); got == nil {
		t.Error("the first answer has no values")
	}
	if got := executionOf(s, &sqlpb.Execute{InTransaction: true}).changedValues(); got != nil {
		t.Errorf("the defaults %v replace the values of a transaction", got)
	}
}
