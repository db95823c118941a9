package hrana_test

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	_ "modernc.org/sqlite"

	"github.com/rsqld/rsqld/db/sqltext"
)

// forms are the ways to send statements on a stream that ends with the request. Each ends at the first error.
var forms = map[string]func(t *testing.T, s *servers, node int, statements []string) answer{
	"sequence": func(t *testing.T, s *servers, node int, statements []string) answer {
		return s.pipeline(t, node, fmt.Sprintf(`{"requests":[{"type":"sequence","sql":%q},{"type":"close"}]}`, strings.Join(statements, ";")))
	},
	"atomic batch": func(t *testing.T, s *servers, node int, statements []string) answer {
		return s.pipeline(t, node, `{"requests":[{"type":"batch","batch":`+chained(inTransaction(statements))+`},{"type":"close"}]}`)
	},
	"version 1": func(t *testing.T, s *servers, node int, statements []string) answer {
		return s.post(t, node, "/v1/batch", `{"batch":`+chained(statements)+`}`)
	},
	"interactive transaction": func(t *testing.T, s *servers, node int, statements []string) answer {
		token := tokenOf(t, s.pipeline(t, node, `{"requests":[{"type":"execute","stmt":{"sql":"begin immediate"}}]}`))
		return s.pipeline(t, node, fmt.Sprintf(`{"baton":%q,"requests":[{"type":"batch","batch":%s},{"type":"close"}]}`,
			token, chained(inTransaction(statements)[1:])))
	},
}

func inTransaction(statements []string) []string {
	return append(append([]string{"begin"}, statements...), "commit")
}

// chained returns a batch in which each statement depends on the success of the one before.
func chained(statements []string) string {
	steps := []string{fmt.Sprintf(`{"stmt":{"sql":%q}}`, statements[0])}
	for i, statement := range statements[1:] {
		steps = append(steps, fmt.Sprintf(`{"condition":{"type":"ok","step":%d},"stmt":{"sql":%q}}`, i, statement))
	}
	return `{"steps":[` + strings.Join(steps, ",") + `]}`
}

// alone executes a text that must succeed on a stream of its own.
func (s *servers) alone(t *testing.T, node int, text string) {
	t.Helper()
	forms["sequence"](t, s, node, []string{text}).expect(t, http.StatusOK, `"results":[{"type":"ok"`)
}

const (
	keysOff, keysOn     = "PRAGMA foreign_keys=OFF;", "PRAGMA foreign_keys=ON"
	legacyOn, legacyOff = "pragma legacy_alter_table = on", "pragma legacy_alter_table = off"
	dropRemedy          = "or the setting sql.foreign_keys"

	blog = `create table user(id integer primary key, name unique on conflict replace); create table other(a);
		create table post(user references user on delete cascade on update cascade);
		insert into user values(1, 'a'); insert into post values(1), (1)`
	// blogState describes the references and the definitions.
	blogState = `select (select json_group_array(user) from post) ||
		(select json_group_array(sql) from (select sql from sqlite_schema order by name))`
)

// stateOfFile returns blogState after some texts on one connection to plain SQLite.
func stateOfFile(t *testing.T, texts []string) (state string) {
	file, err := sql.Open("sqlite", ":memory:?_pragma=foreign_keys(1)")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	file.SetMaxOpenConns(1)
	for _, text := range texts {
		if _, err := file.Exec(text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
	if err := file.QueryRow(blogState).Scan(&state); err != nil {
		t.Fatal(err)
	}
	return state
}

// expectState compares blogState with that of a file after some texts.
func (s *servers) expectState(t *testing.T, texts []string) {
	t.Helper()
	var got struct {
		Result struct{ Rows [][]struct{ Value string } }
	}
	a := s.post(t, 1, "/v1/execute", fmt.Sprintf(`{"stmt":{"sql":%q}}`, blogState))
	if err := json.Unmarshal([]byte(a.body), &got); err != nil || len(got.Result.Rows) != 1 {
		t.Fatalf("%s: %v", a.body, err)
	}
	if state, want := got.Result.Rows[0][0].Value, stateOfFile(t, texts); state != want {
		t.Errorf("the database has\n%s\nand a file\n%s", state, want)
	}
}

// A pragma that would end with its stream before any use is refused, unless it changes nothing.
func TestLonePragma(t *testing.T) {
	t.Parallel()
	withServers(t, 1, func(t *testing.T, s *servers) {
		s.alone(t, 1, blog)
		for _, text := range []string{
			keysOff, legacyOn, "pragma recursive_triggers = on", "pragma quoted_strings = on",
			"pragma local_time = off", keysOff + "select 1", "delete from other;" + keysOff, keysOn + ";" + keysOff,
			keysOff + legacyOn + ";" + keysOn,
		} {
			for _, form := range []string{"sequence", "version 1"} {
				got := forms[form](t, s, 1, slices.Collect(sqltext.Statements(text)))
				got.expect(t, http.StatusBadRequest, "nothing was executed")
			}
			s.pipeline(t, 1, executeBody(text)).expect(t, http.StatusBadRequest, "lasts only until the end of its request")
		}
		for _, text := range []string{keysOn, legacyOff, "pragma like_blobs = on", "pragma quoted_strings = on; select 1"} {
			s.alone(t, 1, text)
		}
		s.pipeline(t, 1, executeBody("pragma foreign_keys = off off")).expect(t, http.StatusOK, "syntax error")
		s.alone(t, 1, keysOff+"delete from user")
		s.expectState(t, []string{blog, keysOff + "delete from user"})

		const emptyMigration = keysOff + "begin; commit;" + keysOn
		s.alone(t, 1, emptyMigration)
		if err := s.control(t.Context(), "set", "sql.foreign_keys.default=off"); err != nil {
			t.Fatal(err)
		}
		s.alone(t, 1, emptyMigration)
		s.alone(t, 1, "pragma defer_foreign_keys=on;"+keysOff+"create table g(x);"+keysOn+"; pragma defer_foreign_keys=off")
		s.alone(t, 1, keysOff)
		s.pipeline(t, 1, executeBody(keysOn)).expect(t, http.StatusBadRequest, "rsqld set sql.foreign_keys=on")
	})
}

// A rebuild whose statements each have a stream of their own stops at its drop, at every node. It can continue there.
func TestRebuildAtAnotherNode(t *testing.T) {
	withServers(t, 2, func(t *testing.T, s *servers) {
		s.alone(t, 1, blog)
		executed := []string{blog}
		for node := 1; node <= 2; node++ {
			const copying = "create table __new_user(id primary key); insert into __new_user select id from user"
			const drop, rename = "drop table if exists main.user", "alter table __new_user rename to user"
			s.alone(t, node, keysOff+copying)
			s.pipeline(t, node, executeBody(drop)).expect(t, http.StatusOK, dropRemedy)
			forms["atomic batch"](t, s, node, []string{drop, rename}).expect(t, http.StatusOK, "")
			executed = append(executed, keysOff, copying, drop, rename)
		}
		s.expectState(t, executed)
	})
}

// A rebuild in one transaction keeps the referring rows in each form, or fails whole if they lose their parents.
func TestRebuildInTransaction(t *testing.T) {
	t.Parallel()
	withServers(t, 2, func(t *testing.T, s *servers) {
		s.alone(t, 1, blog)
		executed := []string{blog}
		for _, form := range []string{"atomic batch", "interactive transaction"} {
			rebuild := []string{keysOff, "create table x(id integer primary key, name)",
				"insert into x select id, upper(name) from user", "drop table user", "alter table x rename to user"}
			forms[form](t, s, 2, rebuild[:4]).expect(t, http.StatusOK, "have lost their parents")
			s.expectState(t, executed)
			forms[form](t, s, 2, rebuild).expect(t, http.StatusOK, "")
			executed = append(executed, rebuild...)
			s.expectState(t, executed)
		}
	})
}

// The idle connections of a pool keep their own PRAGMA foreign_keys, at each node.
func TestPragmaInPool(t *testing.T) {
	t.Parallel()
	withServers(t, 2, func(t *testing.T, s *servers) {
		s.alone(t, 1, blog+"; insert into user values(2, 'b'); insert into post values(2)")
		connect := func(pragma string) string {
			var head struct{ Baton string }
			first := s.post(t, 1, "/v3/cursor", cursorOf("", pragma))
			if err := json.NewDecoder(strings.NewReader(first.body)).Decode(&head); err != nil {
				t.Fatal(err)
			}
			return head.Baton
		}
		on, off := connect(keysOn), connect(keysOff)
		time.Sleep(time.Minute)
		const deleted = `"affected_row_count":1`
		s.post(t, 1, "/v3/cursor", cursorOf(on, "delete from user where id = 2")).expect(t, http.StatusOK, deleted)
		s.post(t, 2, "/v3/cursor", cursorOf(off, "delete from user")).expect(t, http.StatusOK, deleted)
		s.expectState(t, []string{blog})
	})
}
