package httpapi_test

import (
	"database/sql"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi"
)

// The default of a database applies to the driver and to both APIs, also in sessions of their pools. The key foreign_keys
// overrides it. A bound user sees only the setting of its own database.
func TestForeignKeysOfDatabase(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	tokens := make(map[string]string)
	for _, name := range []string{"shop", "blog"} {
		s.control("database", "create", name)
		tokens[name] = s.control("user", "add", name, "database="+name)
		s.write(tokens[name], name, "create table p(id primary key)", "create table c(p references p)")
	}
	const orphan, refused = "insert into c values(1)", "FOREIGN KEY constraint failed"
	byDriver := func(database, keys string, inTransaction bool) string {
		pool, err := sql.Open("rsqld", "rsqld://"+tokens[database]+"@"+s.node.Address()+keys)
		if err != nil {
			t.Fatal(err)
		}
		defer pool.Close()
		if inTransaction {
			err = driver.RunTx(t.Context(), pool, nil, func(tx *sql.Tx) error { _, err := tx.Exec(orphan); return err })
		} else {
			_, err = pool.Exec(orphan)
		}
		return fmt.Sprint(err)
	}
	byHTTP := func(database, path, body string) string {
		answer, text := s.send("POST", path, with(tokens[database], body))
		if answer.StatusCode != http.StatusOK {
			t.Errorf("%s: %s: %s", path, answer.Status, text)
		}
		return text
	}
	want := func(database string, on bool) {
		t.Helper()
		for door, test := range map[string]struct {
			answer string
			on     bool
		}{
			"driver":             {byDriver(database, "", false), on},
			"transaction":        {byDriver(database, "", true), on},
			"key on":             {byDriver(database, "?foreign_keys=on", false), true},
			"key off":            {byDriver(database, "?foreign_keys=off", false), false},
			"key in transaction": {byDriver(database, fmt.Sprint("?foreign_keys=", !on), true), !on},
			"libSQL":             {byHTTP(database, "/v2/pipeline", pipelineOf("", orphan)), on},
			"rqlite":             {byHTTP(database, "/db/execute", `["`+orphan+`"]`), on},
		} {
			succeeded := test.answer == "<nil>" || strings.HasPrefix(test.answer, "{") && !strings.Contains(test.answer, `"error"`)
			if strings.Contains(test.answer, refused) != test.on || succeeded == test.on {
				t.Errorf("%s in %s, which should enforce foreign keys: %t: %s", door, database, test.on, test.answer)
			}
		}
	}
	s.control("set", "sql.foreign_keys.shop=off")
	want("shop", false)
	want("blog", true)
	s.control("set", "sql.foreign_keys=off", "sql.foreign_keys.shop=on", "sql.foreign_keys.blog=off")
	want("shop", true)
	want("blog", false)

	connector, err := driver.NewConnector(driver.Config{Addresses: []string{s.node.Address()}, Token: tokens["shop"]})
	if err != nil {
		t.Fatal(err)
	}
	defer connector.Close()
	bound, err := connector.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for conn, want := range map[*driver.Conn]string{s.admin: "blog=off shop=on ", bound: "shop=on "} {
		results, err := conn.Control(t.Context(), "status")
		if err != nil {
			t.Fatal(err)
		}
		shown := ""
		for results.NextResult() {
			for results.Next() {
				if database, ok := strings.CutPrefix(results.Row()[0].(string), "setting.sql.foreign_keys."); ok {
					shown += fmt.Sprint(database, "=", results.Row()[1], " ")
				}
			}
		}
		if err := results.Err(); err != nil || shown != want {
			t.Errorf("the status shows %q, want %q: %v", shown, want, err)
		}
	}
}
