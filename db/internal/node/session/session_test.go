package session

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/node/access"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const protocol, denied = sqlpb.Class_CLASS_PROTOCOL, sqlpb.Class_CLASS_DENIED

// offlineSession returns a session with a role in an empty database. Its node has no log and no peers, so it can
// examine a request but not execute it.
func offlineSession(t *testing.T, role identity.Role) *Session {
	e, err := engine.Open(engine.Config{Dir: filepath.Join(t.TempDir(), "db"), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	})
	sv := New(Config{Access: access.New(access.Config{Engine: e}), Life: task.NewLifetime(), MaxStatements: 3})
	return &Session{server: sv, binding: binding{engine: e}, Account: access.Account{Name: "ann", Fixed: role}}
}

// expectError fails unless an error has a class and contains a text. Class 0 expects none.
func expectError(t *testing.T, name string, got *fault.Error, class sqlpb.Class, says string) {
	t.Helper()
	if (got == nil) != (class == 0) || got != nil && (got.Class != class || !strings.Contains(got.Message, says)) {
		t.Errorf("%s: got %.300v, want %v with %q", name, got, class, says)
	}
}

// The audit log names changes of the schema by their first two words, so it contains no SQL.
func TestSchemaChangesAreAudited(t *testing.T) {
	line := regexp.MustCompile(`audit=schema .* subject="(.*)" index=7`)
	for text, want := range map[string][]string{
		"create table hidden(a default 'hidden')":                 {"create table"},
		"/* hidden */ CREATE\n-- hidden\nINDEX hidden on t(a)":    {"create index"},
		"alter table t add hidden; select 1; drop view hidden":    {"alter table", "drop view"},
		"insert into t values('; create view'); -- drop table t":  nil,
		"create trigger x after insert on t begin select 1; end;": {"create trigger"},
	} {
		var log strings.Builder
		checker := access.New(access.Config{Log: slog.New(slog.NewTextHandler(&log, nil))})
		(&Session{server: New(Config{Access: checker})}).Committed(text, 7)
		var got []string
		for _, found := range line.FindAllStringSubmatch(log.String(), -1) {
			got = append(got, found[1])
		}
		if !slices.Equal(got, want) || strings.Count(log.String(), "\n") != len(want) {
			t.Errorf("%q: got %s, want %q", text, &log, want)
		}
	}
}

// userBytes is the memory of a user who has no other session.
type userBytes struct {
	unlimited
	held, most int
}

func (u *userBytes) Hold(_ context.Context, bytes int) error {
	if u.held+bytes > u.most {
		return fmt.Errorf("%w (limit user_bytes)", transport.ErrBuffers)
	}
	u.held += bytes
	return nil
}

func (u *userBytes) Free(bytes int) { u.held -= bytes }

// A request occupies the user's memory for the largest part of its answer until it ends. Small parts are free.
func TestMemoryOfAnswer(t *testing.T) {
	const small = transport.SmallFrame
	user, r := &userBytes{most: 4 * small}, &request{cancel: func() {}}
	s := &Session{limits: user, accepted: []*request{r}}
	for _, step := range []struct {
		bytes, held int
		class       sqlpb.Class
	}{
		{small, 0, 0}, {3 * small, 3 * small, 0}, {2 * small, 3 * small, 0}, {4 * small, 4 * small, 0},
		{5 * small, 4 * small, sqlpb.Class_CLASS_BUSY},
	} {
		expectError(t, fmt.Sprint(step.bytes, " bytes"), s.reserveMemory(t.Context(), step.bytes), step.class, "user_bytes")
		if user.held != step.held {
			t.Errorf("after %d bytes the session holds %d, want %d", step.bytes, user.held, step.held)
		}
	}
	if s.endRequest(r); user.held != 0 {
		t.Errorf("after the request the session holds %d bytes", user.held)
	}
}
