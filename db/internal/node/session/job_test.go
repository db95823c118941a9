package session

import (
	"testing"

	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Changes of the schema and checks of the whole database have no default time limit. Nothing else may pass for one.
func TestKindOfRequest(t *testing.T) {
	for text, want := range map[string]jobKind{
		"create index i on t(a)":                  schemaJob,
		"/**/ ALTER TABLE t ADD b":                schemaJob,
		"drop table t":                            schemaJob,
		"reindex":                                 schemaJob,
		"analyze t":                               schemaJob,
		"PRAGMA main.Optimize":                    schemaJob,
		"insert into f(f) values('rebuild')":      schemaJob,
		"pragma quick_check; select 1; analyze":   schemaJob,
		"pragma integrity_check":                  checkJob,
		`PRAGMA main."quick_check"(10); select 1`: checkJob,
		"pragma foreign_key_check":                checkJob,
		"select * from pragma_integrity_check":    checkJob,
		"SELECT * FROM PRAGMA_QUICK_CHECK()":      checkJob,
		"select 'pragma_quick_check' from t":      noJob,
		"select 1 -- pragma_quick_check":          noJob,
		"select quick_check from t":               noJob,
		"select '; create table t(a)'":            noJob,
		"insert into job(name) values('rebuild')": noJob,
		"update t set a = a":                      noJob,
		"pragma table_info(optimize)":             noJob,
		"explain create table t(a)":               noJob,
	} {
		if got := kindOf([]*sqlpb.Statement{{Sql: "select 1"}, {Sql: text}}); got != want {
			t.Errorf("%s: got %d, want %d", text, got, want)
		}
	}
}

func TestReaderHasNoJob(t *testing.T) {
	for role, want := range map[identity.Role]jobKind{identity.RoleRead: noJob, identity.RoleAdmin: checkJob} {
		if got := offlineSession(t, role).jobOf([]*sqlpb.Statement{{Sql: "pragma integrity_check"}}); got != want {
			t.Errorf("role %s: got %d, want %d", role, got, want)
		}
	}
}
