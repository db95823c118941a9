package engine

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// The functions begin with version 8. A schema that calls one prevents the way back, and one with such a name does not.
func TestVersion7HasNoUUIDs(t *testing.T) {
	t.Parallel()
	version7 := model.Version{Number: 7, Library: sqlite.Newest}
	l, e := openAt(t, 7)
	l.must(e, "create table uuid(uuid uuid(16) unique, uuid7 references uuid(uuid))")
	calls := strings.Fields("uuid() uuid4() gen_random_uuid() uuid7() uuid_str(1) uuid_blob(1)")
	for _, call := range calls {
		read, write := answerOf(t, e, "select "+call), l.run(e, "insert into uuid(uuid) select "+call).Err
		if strings.Count(fmt.Sprint(read, write), "no such function") != 2 {
			t.Errorf("%s: the read has %s, and the write %v", call, read, write)
		}
	}
	l.setExecution(model.Version{Number: 8, Library: sqlite.Newest})
	for _, call := range calls {
		l.must(e, "insert into uuid(uuid) select "+call)
	}
	count := answerOf(t, e, "select count(uuid_blob(uuid)) from uuid")
	if err := e.CheckSchema(t.Context(), version7); err != nil || count != "4" {
		t.Fatalf("after the upgrade, there are %s values: %v", count, err)
	}
	for _, create := range []string{
		"table x(id default (uuid7()))", "table x(id check (uuid_str(id) = id))", "index x on uuid(uuid_blob(uuid))",
		"view x as select uuid()", "trigger x after delete on uuid begin select uuid4(); end",
	} {
		l.must(e, "create "+create)
		if err := e.CheckSchema(t.Context(), version7); !errors.Is(err, ErrIncompatible) {
			t.Errorf("%s: %v", create, err)
		}
		l.must(e, "drop "+strings.Fields(create)[0]+" x")
	}
}
