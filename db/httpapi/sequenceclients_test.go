package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
)

// A clientForm sends a statement as a real client does, and returns the code of its error.
type clientForm func(c *libsqlClient, sql string) (code string)

var clientForms = map[string]clientForm{
	// @libsql/sqlite3, and so Knex and Sequelize, never ask for the state.
	"sqlite3": func(c *libsqlClient, sql string) string {
		return c.pipeline(fmt.Sprintf(`{"type":"execute","stmt":{"sql":%q}}`, sql))
	},
	// The serverless clients learn the state from a step that follows each statement.
	"serverless": func(c *libsqlClient, sql string) string {
		body, code := c.cursor(stepOf(sql) + `,{"stmt":{"sql":"select 1"},"condition":{"type":"is_autocommit"}}`)
		c.isOpen, c.asks = c.stream != "" && !strings.Contains(body, `"step":1`), true
		return code
	},
	"libsql exec": (*libsqlClient).exec,
	// The package libsql prepares a statement, and reads its rows with a cursor, which does not report the state.
	"libsql prepare": func(c *libsqlClient, sql string) (code string) {
		if code = c.pipeline(fmt.Sprintf(`{"type":"describe","sql":%q}`, sql)); code != "" {
			return code
		}
		if strings.Contains(sql, "select") || strings.Contains(sql, "returning") {
			_, code = c.cursor(stepOf(sql))
			return code
		}
		return c.exec(sql)
	},
}

// libsqlClient is a client with one stream.
type libsqlClient struct {
	*application
	// isOpen is the state that the client has last read in a response, if it asks for that.
	isOpen, asks bool
}

func stepOf(sql string) string { return fmt.Sprintf(`{"stmt":{"sql":%q}}`, sql) }

// exec sends a text as the client for Rust does. It closes its stream unless it expects a transaction to remain, and
// ignores the rest of a response after the error of a whole batch.
func (c *libsqlClient) exec(sql string) (code string) {
	first, second, isScript := strings.Cut(sql, ";")
	steps, end := stepOf(first), ""
	if isScript {
		steps += fmt.Sprintf(`,{"stmt":{"sql":%q},"condition":{"type":"ok","step":0}}`, second)
	}
	if sql == "commit" || sql == "rollback" || !c.isOpen && !strings.HasPrefix(sql, "begin") {
		end = `,{"type":"close"}`
	}
	body, code := c.post("pipeline",
		`"requests":[{"type":"batch","batch":{"steps":[`+steps+`]}},{"type":"get_autocommit"}`+end+`]`)
	if strings.Contains(body, `"results":[{"type":"ok"`) {
		if c.isOpen, c.asks = strings.Contains(body, `"is_autocommit":false`), true; end != "" {
			c.stream = ""
		}
	}
	return code
}

func (c *libsqlClient) pipeline(requests string) (code string) {
	_, code = c.post("pipeline", `"requests":[`+requests+`]`)
	return code
}

func (c *libsqlClient) cursor(steps string) (body, code string) {
	return c.post("cursor", `"batch":{"steps":[`+steps+`]}`)
}

var errorCode = regexp.MustCompile(`"code":"(\w+)"`)

// post continues the stream, and returns the response with the code of its first error.
func (c *libsqlClient) post(path, fields string) (body, code string) {
	w := c.send("POST", "/v3/"+path, fmt.Sprintf(`{"baton":%q,%s}`, c.stream, fields))
	body = w.Body.String()
	var head struct{ Baton string }
	if err := json.NewDecoder(w.Body).Decode(&head); err != nil {
		c.t.Fatalf("%s: %d %s", fields, w.Code, body)
	}
	c.stream = head.Baton
	if match := errorCode.FindStringSubmatch(body); match != nil {
		code = match[1]
	}
	if w.Code != http.StatusOK && code != "OUTCOME_UNKNOWN" { // most clients would not continue
		c.t.Fatalf("%s: %d %s", fields, w.Code, body)
	}
	return body, code
}
