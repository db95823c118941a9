package system

import (
	"fmt"
	"regexp"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// The versions of the internal tables that this program supports.
const (
	// FormatVersion is that of a new cluster.
	FormatVersion = 10
	// CatalogFormat is that of all files of a cluster from its first entry about databases on.
	CatalogFormat = 11
)

// The internal tables are in the database itself, so that they change in the same transaction as the rows.
//
// _rsqld_meta has one row, which is written once per batch. Indexes, terms and the chain are unsigned. They are stored
// as the signed integers with the same bits.
const schemaSQL = `
CREATE TABLE _rsqld_meta (
	id                  INTEGER PRIMARY KEY CHECK (id = 1),
	format              INTEGER NOT NULL,
	cluster             BLOB NOT NULL,    -- 16 bytes, zero before Bootstrap
	applied_index       INTEGER NOT NULL,
	applied_term        INTEGER NOT NULL,
	entry_time          INTEGER NOT NULL, -- the cluster time, Unix nanoseconds
	configuration_index INTEGER NOT NULL, -- index of the last applied configuration
	configuration       BLOB NOT NULL,    -- raft.Configuration, empty before the first
	chain               INTEGER NOT NULL, -- hash of the result chain at applied_index
	clock               INTEGER NOT NULL, -- leader's clock in the newest entry, Unix nanoseconds
	age                 INTEGER NOT NULL, -- the age of the cluster, nanoseconds
	execution           INTEGER NOT NULL, -- the execution version of the next entry, 0 before Bootstrap
	fingerprint         BLOB NOT NULL     -- hash of what the execution version computes
) STRICT;
INSERT INTO _rsqld_meta VALUES (1, 10, zeroblob(16), 0, 0, 0, 0, x'', 0, 0, 0, 0, x'');

CREATE TABLE _rsqld_settings (
	name  TEXT PRIMARY KEY,
	value TEXT NOT NULL
) STRICT, WITHOUT ROWID;

CREATE TABLE _rsqld_members (
	id         INTEGER PRIMARY KEY,       -- counts from 1, which is the founder, and is never reused
	name       TEXT NOT NULL,             -- unique among the members that are not removed
	address    TEXT NOT NULL,
	learner    INTEGER NOT NULL,
	public_key BLOB NOT NULL UNIQUE,
	removed    INTEGER NOT NULL DEFAULT 0, -- the row stays, so that its key cannot join again
	voted      INTEGER NOT NULL DEFAULT 0  -- the newest configuration that it entered, stayed in or left as a voter
) STRICT;

CREATE TABLE _rsqld_authorities (
	number      INTEGER PRIMARY KEY,
	certificate BLOB NOT NULL,            -- X.509, DER
	bridge      BLOB NOT NULL,            -- certificate of the same authority, signed by its predecessor
	request     BLOB NOT NULL,            -- identifies the request that created it
	entry       INTEGER NOT NULL          -- index of the entry that added it
) STRICT;

CREATE TABLE _rsqld_tokens (
	id       BLOB PRIMARY KEY,
	key      BLOB NOT NULL,
	learner  INTEGER NOT NULL,
	uses     INTEGER NOT NULL,            -- maximum; 0: unlimited
	used     INTEGER NOT NULL,
	expires  INTEGER NOT NULL,            -- leader's clock, Unix nanoseconds; 0: never
	standing INTEGER NOT NULL,
	made     INTEGER NOT NULL,            -- leader's clock when expires was set
	created  INTEGER NOT NULL,            -- leader's clock
	maker    TEXT NOT NULL                -- the user who created it; empty: created with the cluster
) STRICT, WITHOUT ROWID;

CREATE TABLE _rsqld_users (
	name     TEXT PRIMARY KEY,
	role     INTEGER NOT NULL,            -- 1 read, 2 write, 3 admin
	disabled INTEGER NOT NULL,
	expires  INTEGER NOT NULL,            -- as in _rsqld_tokens
	since    INTEGER NOT NULL,            -- index of an entry: certificates issued before it are invalid
	made     INTEGER NOT NULL,            -- as in _rsqld_tokens
	certified INTEGER NOT NULL DEFAULT 0  -- index of the newest entry that issued a certificate; 0: the user has none
) STRICT, WITHOUT ROWID;

CREATE TABLE _rsqld_user_tokens (
	hash    BLOB PRIMARY KEY,             -- SHA-256 of the secret
	user    TEXT NOT NULL,
	label   TEXT NOT NULL,
	role    INTEGER NOT NULL,             -- maximum role; 0: the user's role
	expires INTEGER NOT NULL,             -- as in _rsqld_tokens
	made    INTEGER NOT NULL,             -- as in _rsqld_tokens
	entry   INTEGER NOT NULL              -- index of the entry that created it
) STRICT, WITHOUT ROWID;

CREATE TABLE _rsqld_sessions (
	id     BLOB PRIMARY KEY,              -- 16 bytes; the first 8 are the cluster's age when it was created
	seq    INTEGER NOT NULL,              -- number of the newest request with a write
	part   INTEGER NOT NULL,              -- number of the newest write in the request
	digest INTEGER NOT NULL,              -- hash of the request
	entry  INTEGER NOT NULL,              -- index of the entry that executed it
	age    INTEGER NOT NULL,              -- the cluster's age at that entry
	result BLOB NOT NULL                  -- command.StoredResult
) STRICT, WITHOUT ROWID;

CREATE TABLE _rsqld_results (             -- results of the newest entries, see recent.go
	id      INTEGER PRIMARY KEY,          -- 0 to 31
	results BLOB NOT NULL                 -- 1,792 bytes
) STRICT;
INSERT INTO _rsqld_results WITH RECURSIVE n(id) AS (SELECT 0 UNION ALL SELECT id + 1 FROM n WHERE id < 31)
	SELECT id, zeroblob(1792) FROM n;

CREATE TABLE _rsqld_upload (              -- at most one row, see upload.go
	first  INTEGER PRIMARY KEY,           -- index of the entry with the first part
	sha256 BLOB NOT NULL,                 -- of the whole file
	size   INTEGER NOT NULL,              -- of the whole file
	have   INTEGER NOT NULL               -- uploaded bytes
) STRICT;
`

// catalogSQL converts FormatVersion to CatalogFormat. Only the catalog of the database "default" has rows.
const catalogSQL = `
ALTER TABLE _rsqld_meta ADD COLUMN entries INTEGER;  -- number of entries that this file has applied
ALTER TABLE _rsqld_meta ADD COLUMN time_set INTEGER; -- index of the newest SetTime
ALTER TABLE _rsqld_users ADD COLUMN bound_to TEXT DEFAULT ''; -- name of the user's only database; empty: all

CREATE TABLE _rsqld_databases (
	id        INTEGER PRIMARY KEY,        -- index of the entry that created it; 0: default
	name      TEXT NOT NULL,              -- unique
	max_bytes INTEGER NOT NULL            -- 0: the setting databases.max_bytes
) STRICT;

UPDATE _rsqld_meta SET format = 11`

var internalTables = map[string]bool{
	"_rsqld_meta": true, "_rsqld_settings": true, "_rsqld_members": true, "_rsqld_tokens": true,
	"_rsqld_sessions": true,
	"_rsqld_results":  true, "_rsqld_authorities": true, "_rsqld_users": true, "_rsqld_user_tokens": true,
	"_rsqld_upload": true,
}

// isInternal reports whether the file has an internal table with the name.
func (s *State) isInternal(table string) bool {
	return internalTables[table] || s.HasCatalog() && table == "_rsqld_databases"
}

var sqlComments = regexp.MustCompile(` *--[^\n]*`)

// stripComments removes the comments of the definitions above, because SQLite would store them in the schema.
func stripComments(sql string) string { return sqlComments.ReplaceAllString(sql, "") }

// CreateSchema creates the internal tables in one transaction if they do not exist.
func CreateSchema(conn *sqlite.Conn) error {
	exists, err := model.QueryInt(conn, "SELECT count(*) FROM sqlite_schema WHERE name = '_rsqld_meta'")
	if err != nil || exists > 0 {
		return err
	}
	if err := conn.Exec("BEGIN IMMEDIATE;" + stripComments(schemaSQL) + "COMMIT"); err != nil {
		return fmt.Errorf("creating the internal tables: %w", err)
	}
	return nil
}

// execAlter executes statements that add columns to internal tables. SQLite checks their rows with pragma_quick_check,
// which a table of a user could hide.
func (t *Tables) execAlter(sql string) error {
	defer model.Suspend(t.Conn).Resume()
	return t.Conn.ExecWithout("pragma_quick_check", sql)
}

// CheckNames rejects new names that are reserved for the engine. SQLite does not pass the new name of an ALTER TABLE to
// the authorizer.
func (t *Tables) CheckNames() error {
	for _, database := range model.Schemas(t.Conn) {
		sql := "SELECT name FROM " + database +
			".sqlite_schema WHERE name LIKE '\\_rsqld%' ESCAPE '\\' AND type IN ('table', 'view')"
		err := model.Query(t.Conn, sql, func(stmt *sqlite.Stmt) error {
			if name := stmt.ColumnText(0); database != model.MainSchema || !t.State.isInternal(name) {
				return model.NotSupported("the name "+name,
					"names that begin with "+model.InternalPrefix+" belong to rsqld itself; choose another name")
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
