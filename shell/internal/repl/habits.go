package repl

import (
	"errors"
	"strings"
)

// habit is an input that users of other shells type.
type habit struct {
	typed string // may be followed by arguments; if it ends with a space, arguments are required
	means string // dot command to which the arguments are passed
	// advice is the error for a feature that does not exist here.
	advice string
}

// Advice that several habits have.
const (
	editUsers  = "use .user add NAME role=read|write|admin database=NAME"
	changeFeed = "programs receive changed rows over HTTP: docs/changes.md describes the change feed"
	plans      = "use .eqp on: in a query plan, SCAN means that no index is used"
)

// habits are the inputs of sqlite3, psql, mysql and rqlite that the shell accepts. None of them can begin an SQL statement of
// SQLite. Longer ones come before their beginnings.
var habits = []habit{
	{typed: "help", means: ".help"},
	{typed: `\?`, means: ".help"},
	{typed: `\h`, advice: "https://sqlite.org/lang.html describes the SQL, and .help the commands"},
	{typed: "exit", means: ".exit"},
	{typed: "quit", means: ".quit"},
	{typed: `\q`, means: ".quit"},

	{typed: `\d `, means: ".schema"},
	{typed: `\d`, means: ".tables"},
	{typed: `\dt`, means: ".tables"},
	{typed: `\dv`, means: ".tables"},
	{typed: `\di`, means: ".indexes"},
	{typed: ".indices", means: ".indexes"},
	{typed: ".fullschema", means: ".schema"},
	{typed: "show tables", means: ".tables"},
	{typed: "show create table", means: ".schema"},
	{typed: "show columns from", means: ".schema"},
	{typed: "show index from", means: ".indexes"},
	{typed: "show processlist", means: ".sessions"},
	{typed: "show databases", means: ".databases"},
	{typed: "show", advice: "use .tables, .schema, .databases, .sessions or .status"},
	{typed: "describe", means: ".schema"},
	{typed: "desc", means: ".schema"},
	{typed: `\l`, means: ".databases"},
	{typed: `\dn`, advice: "a database has no schemas: .databases lists the databases, and .tables the tables of this one"},
	{typed: "use", means: ".use"},
	{typed: `\c`, means: ".use"},
	{typed: `\connect`, means: ".use"},
	{typed: "create database", means: ".database create"},
	{typed: "drop database", means: ".database drop"},
	{typed: ".open", advice: "the shell uses a database of a cluster: .use NAME selects another one, .restore FILE replaces it by a SQLite file, and .import FILE TABLE loads a table"},

	{typed: `\x`, means: ".records"},
	{typed: `\i`, means: ".read"},
	{typed: "source", means: ".read"},
	{typed: `\o`, means: ".output"},
	{typed: `\e`, means: ".edit"},
	{typed: `\watch`, means: ".watch"},
	{typed: `\timing`, means: ".timer"},
	{typed: `\!`, means: ".shell"},
	{typed: ".system", means: ".shell"},
	{typed: `\cd`, means: ".cd"},
	{typed: `\echo`, means: ".print"},
	{typed: `\conninfo`, means: ".show"},
	{typed: `\set`, advice: "use .parameter set NAME VALUE"},
	{typed: `\gset`, advice: "use .parameter set NAME VALUE"},
	{typed: `\g`, advice: `\g and \G stand at the end of a statement, in place of its semicolon`},
	{typed: `\pset`, advice: "use .mode, .headers, .nullvalue, .records or .pager"},
	{typed: `\copy`, advice: "use .import FILE TABLE to load a file, and .once FILE to write the next result to a file"},
	{typed: ".excel", advice: "use .mode csv and .once FILE.csv"},
	{typed: ".www", advice: "use .mode html and .once FILE.html"},
	{typed: ".width", advice: "columns are as wide as their values, and .records on prints a value per line"},
	{typed: ".prompt", advice: "the prompt shows the state of the transaction and cannot be changed"},
	{typed: ".log", advice: "errors are written to standard error"},
	{typed: ".expert", advice: plans},
	{typed: ".lint", advice: plans},
	{typed: ".load", advice: "extensions cannot be loaded: fts5, rtree, geopoly and json are built in"},
	{typed: ".timeout", advice: "a write waits up to 30 seconds for others, or for busy_timeout of the address; .set sql.reader_timeout=10m and .set sql.transaction_time=10m allow longer work"},

	{typed: ".save", means: ".backup"},
	{typed: ".clone", means: ".backup"},
	{typed: ".sha3sum", means: ".verify"},
	{typed: ".dbinfo", means: ".status"},
	{typed: ".ready", means: ".status"},
	{typed: ".consistency", means: ".level"},
	{typed: ".stepdown", means: ".transfer"},
	{typed: `\du`, means: ".user list"},
	{typed: `\password`, advice: "users have tokens: .user token NAME prints a new one"},
	{typed: "create user", advice: editUsers},
	{typed: "create role", advice: editUsers},
	{typed: "grant", advice: editUsers},
	{typed: "revoke", advice: editUsers},

	{typed: "listen", advice: changeFeed},
	{typed: "notify", advice: changeFeed},
	{typed: "truncate", advice: "use DELETE FROM TABLE"},
	{typed: "kill", advice: "use .cancel SESSION"},
	{typed: "start transaction", advice: "use BEGIN"},
	{typed: "copy", advice: "use .import FILE TABLE"},
	{typed: "load data", advice: "use .import FILE TABLE"},
	{typed: "set", advice: "use .set NAME=VALUE for settings of the cluster, and .parameter set NAME VALUE for parameters"},
}

// findHabit returns the habit with which a line begins, and the arguments that follow.
func findHabit(line string) (found habit, args string, ok bool) {
	line = strings.TrimRight(strings.TrimSpace(line), "; \t")
	if command, args, _ := strings.Cut(line, " "); strings.HasPrefix(command, `\`) {
		line = strings.TrimSpace(strings.TrimRight(command, "+") + " " + args) // \dt+ shows more than \dt in psql
	}
	for _, h := range habits {
		n := len(h.typed)
		if len(line) >= n && line[0]|' ' == h.typed[0]|' ' && strings.EqualFold(line[:n], h.typed) &&
			(len(line) == n || line[n] == ' ' || h.typed[n-1] == ' ') {
			return h, strings.TrimSpace(line[n:]), true
		}
	}
	return habit{}, "", false
}

// translate returns the dot command that a line means.
func translate(line string) (string, error) {
	h, args, ok := findHabit(line)
	switch {
	case !ok:
		return line, nil
	case h.advice != "":
		return "", errors.New(h.advice)
	}
	return h.means + " " + args, nil
}
