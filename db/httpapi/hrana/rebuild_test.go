package hrana_test

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	_ "modernc.org/sqlite"
)

// forms are the ways to send statements on a stream that ends with the request. Each ends at the first error.
var forms = map[string]func(t *testing.T, s *servers, node int, statements []string) answer{
	"sequence": func(t *testing.T, s *servers, node int, statements []string) answer {
		return s.pipeline(t, node, fmt.Sprintf(`{"requests":[{"type":"sequence","sql":%q},{"type":"close"}]}`, strings.Join(statements, ";")))
	},
	"atomic batch": func(t *testing.T, s *servers, node int, statements []string) answer {
		return s.pipeline(t, node, `{"requests":[{"type":"batch","batch":`+chained(inTransaction(statements))+`},{"type":"close"}]}`)
	},
	"cursor": func(t *testing.T, s *servers, node int, statements []string) answer {
		return s.post(t, node, "/v3/cursor", `{"batch":`+chained(statements)+`}`)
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
	keysRemedy          = "`rsqld set sql.foreign_keys.default=off`"
	dropRemedy          = "or the setting sql.foreign_keys"
	legacyRemedy        = "PRAGMA legacy_alter_table=on lasts only"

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

// After a pragma has ended with its stream, statements have the effect that they have on a file, or are refused with a remedy.
func TestLostPragmas(t *testing.T) {
	const view, rename = "create view names as select name from `User`", "alter table main.user rename to old"
	for name, test := range map[string]struct {
		before []string // each on a stream of its own
		last   string   // statements, separated by semicolons
		remedy string   // is empty if they succeed
	}{
		"drop":                     {[]string{keysOff}, "DROP TABLE `User`", dropRemedy},
		"drop without references":  {[]string{keysOff, "update post set user = null"}, "drop table user", ""},
		"drop without the pragma":  {nil, "drop table user", dropRemedy},
		"drop after its end":       {[]string{keysOff, keysOn}, "drop table user", dropRemedy},
		"delete":                   {[]string{keysOff}, "/* all */ delete from user", keysRemedy},
		"delete after with":        {[]string{keysOff}, "with a as (select 1) delete from user where id in a", keysRemedy},
		"delete after the posts":   {[]string{keysOff}, "delete from post; delete from user", ""},
		"delete after a new post":  {[]string{keysOff, "delete from post"}, "insert into post values(1); delete from user", keysRemedy},
		"delete after its end":     {[]string{keysOff, keysOn}, "delete from user", ""},
		"delete by a trigger":      {[]string{keysOff, "create trigger x after insert on other begin delete from user; end"}, "insert into other values(1)", keysRemedy},
		"trigger without actions":  {[]string{keysOff, "create trigger x after insert on other begin delete from post; end"}, "insert into other values(1)", ""},
		"replace":                  {[]string{keysOff}, "replace into user values(1, 'b')", keysRemedy},
		"replace by the schema":    {[]string{keysOff}, "insert into user values(2, 'a')", keysRemedy},
		"update of the key":        {[]string{keysOff}, "update user set id = 2", keysRemedy},
		"writes without actions":   {[]string{keysOff}, "insert or abort into user values(2, 'b'); update or abort user set name = id", ""},
		"rename with a view":       {[]string{view, legacyOn}, rename, legacyRemedy},
		"rename with a trigger":    {[]string{legacyOn, "create trigger x after insert on other begin delete from user; end"}, rename, legacyRemedy},
		"rename with own trigger":  {[]string{legacyOn, "create trigger x after insert on other begin delete from post; end"}, "alter table other rename to old", ""},
		"rename with references":   {[]string{keysOff, legacyOn}, rename, legacyRemedy},
		"rename with foreign keys": {[]string{legacyOn}, rename, legacyRemedy},
		"rename of another table":  {[]string{view, keysOff, legacyOn}, "alter table other rename to old", ""},
		"rename of a column":       {[]string{view, legacyOn}, "alter table user rename name to title", ""},
		"rename after its end":     {[]string{view, legacyOn, legacyOff}, rename, ""},
		"rename with the pragma":   {[]string{"create view v as select * from other", legacyOn}, legacyOn + "; alter table other rename to old", ""},
	} {
		chosen := slices.Sorted(maps.Keys(forms))
		if testing.Short() { // each case has one form, always the same
			chosen = chosen[len(name)%len(chosen):][:1]
		}
		for _, form := range chosen {
			t.Run(name+"/"+form, func(t *testing.T) {
				t.Parallel()
				withServers(t, 1, func(t *testing.T, s *servers) {
					executed := append([]string{blog}, test.before...)
					for _, text := range executed {
						s.alone(t, 1, text)
					}
					statements := strings.Split(test.last, ";")
					got := forms[form](t, s, 1, statements)
					got.expect(t, http.StatusOK, test.remedy)
					switch {
					case test.remedy == "" && strings.Contains(got.body, `"message"`):
						t.Errorf("got %s", got.body)
					case test.remedy == "":
						executed = append(executed, statements...)
					case form != "atomic batch" && form != "interactive transaction":
						executed = append(executed, statements[:len(statements)-1]...)
					}
					s.expectState(t, executed)
				})
			})
		}
	}
}

// Each remedy of a refusal works. The refusal is limited to a user, to some time, and to a pragma that was not used.
func TestEndOfLostPragma(t *testing.T) {
	const remove = "delete from user"
	setDefault := func(t *testing.T, s *servers, value string) {
		if err := s.control(t.Context(), "set", "sql.foreign_keys.default="+value); err != nil {
			t.Fatal(err)
		}
	}
	for name, test := range map[string]struct {
		run  func(*testing.T, *servers)
		file string
	}{
		"in one request": {func(t *testing.T, s *servers) { s.alone(t, 1, keysOff+remove) }, keysOff + remove},
		"default of the database": {func(t *testing.T, s *servers) {
			setDefault(t, s, "off")
			s.alone(t, 1, remove)
		}, keysOff + remove},
		"after a rebuild with that default": {func(t *testing.T, s *servers) {
			setDefault(t, s, "off")
			s.alone(t, 1, "drop table other")
			setDefault(t, s, "")
			s.alone(t, 1, remove)
		}, "drop table other;" + remove},
		"after a use": {func(t *testing.T, s *servers) {
			s.alone(t, 1, keysOff+"delete from other")
			s.alone(t, 1, remove)
		}, remove},
		"another user": {func(t *testing.T, s *servers) { s.pipeline(t, 1, executeBody(remove), "Authorization", "bob") }, remove},
		"later": {func(t *testing.T, s *servers) {
			time.Sleep(10*time.Minute + time.Second)
			s.alone(t, 1, remove)
		}, remove},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withServers(t, 1, func(t *testing.T, s *servers) {
				s.alone(t, 1, blog)
				s.alone(t, 1, keysOff)
				s.pipeline(t, 1, executeBody(remove)).expect(t, http.StatusOK, keysRemedy)
				test.run(t, s)
				s.expectState(t, []string{blog, test.file})
			})
		})
	}
}

// A client may close its stream by a later request than that with the pragma.
func TestPragmaLostLater(t *testing.T) {
	withServers(t, 1, func(t *testing.T, s *servers) {
		s.alone(t, 1, blog+"; create view names as select name from user")
		for _, test := range []struct{ pragma, statement, remedy string }{
			{keysOff, "delete from user", keysRemedy}, {legacyOn, "alter table user rename to old", legacyRemedy},
		} {
			var head struct{ Baton string }
			first := s.post(t, 1, "/v3/cursor", cursorOf("", test.pragma))
			if err := json.NewDecoder(strings.NewReader(first.body)).Decode(&head); err != nil {
				t.Fatal(err)
			}
			s.pipeline(t, 1, continued(head.Baton)).expect(t, http.StatusOK, `"type":"close"`)
			s.pipeline(t, 1, executeBody(test.statement)).expect(t, http.StatusOK, test.remedy)
		}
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
			s.alone(t, 1, keysOff)
			s.alone(t, node, copying)
			s.pipeline(t, node, executeBody(drop)).expect(t, http.StatusOK, dropRemedy)
			forms["atomic batch"](t, s, node, []string{drop, rename}).expect(t, http.StatusOK, "")
			executed = append(executed, keysOff, copying, drop, rename)
		}
		// Other statements are still refused, also in a batch with a key.
		batch := `{"batch":` + chained(inTransaction([]string{"delete from user"})) + `}`
		s.post(t, 1, "/v1/batch", batch, "Idempotency-Key", "delete").expect(t, http.StatusOK, keysRemedy)
		s.expectState(t, executed)
	})
}

// A pragma is also lost if its stream, which a stored text keeps open, expires.
func TestPragmaExpires(t *testing.T) {
	t.Parallel()
	withServers(t, 1, func(t *testing.T, s *servers) {
		s.alone(t, 1, blog)
		tokenOf(t, s.pipeline(t, 1, `{"requests":[{"type":"store_sql","sql_id":1,"sql":"select 1"},
			{"type":"execute","stmt":{"sql":"pragma foreign_keys=off"}}]}`))
		time.Sleep(time.Minute)
		s.pipeline(t, 1, executeBody("delete from user")).expect(t, http.StatusOK, keysRemedy)
		s.expectState(t, []string{blog})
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

// Without its pragma, a rebuild that renames first would leave references to the table that it drops.
func TestLostPragmaBeforeMovingAside(t *testing.T) {
	withStreamIdle(t, 1, time.Minute, func(t *testing.T, s *servers) {
		s.alone(t, 1, blog)
		s.alone(t, 1, legacyOn)
		s.pipeline(t, 1, executeBody("alter table user rename to User_Old")).expect(t, http.StatusOK, legacyRemedy)
		s.alone(t, 1, legacyOff)
		s.alone(t, 1, "alter table user rename to person")
	})
}

// While a cluster has execution version 10, whose drops execute actions, a lost pragma still keeps the referring rows.
func TestLostPragmaBeforeUpgrade(t *testing.T) {
	t.Parallel()
	withServers(t, 1, func(t *testing.T, s *servers) {
		if err := s.control(t.Context(), "upgrade", "back"); err != nil {
			t.Fatal(err)
		}
		s.alone(t, 1, blog)
		s.alone(t, 1, keysOff)
		s.pipeline(t, 1, executeBody("drop table user")).expect(t, http.StatusOK, keysRemedy)
		s.expectState(t, []string{blog})
	})
}
