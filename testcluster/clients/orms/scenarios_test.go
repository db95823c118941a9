package orms

import (
	"database/sql"
	"errors"
	"strings"
	"testing"
)

var errAbandoned = errors.New("the program abandons the transaction")

// bank is a program that moves money between two accounts.
type bank struct {
	*site
	client
	other *sql.DB
}

// openBank creates the accounts. It executes the statement of transfers once, so that the library may cache it.
func openBank(s *site, open func(*site) client) bank {
	other := s.observer()
	s.check(errorOf(other.Exec(`CREATE TABLE accounts(id INTEGER PRIMARY KEY, balance INTEGER CHECK (balance >= 0));
		INSERT INTO accounts VALUES (1, 0), (2, 0)`)))
	b := bank{s, open(s), other}
	s.check(b.add(1, 100))
	return b
}

// transfer moves 10, and calls between after the debit. It credits in two steps and continues after an error of the
// first one, which reveals a statement that commits without its transaction.
func (b bank) transfer(between func(adder) error) {
	err := b.transact(func(add adder) error {
		b.check(add(1, -10))
		if err := between(add); err != nil {
			return err
		}
		return errors.Join(add(2, 3), add(2, 7))
	})
	b.Logf("the transfer with %s returns %v", b.driver, err)
	b.note("committed", err == nil)
	balance, err := b.balance(1)
	b.check(err)
	b.note("the program reads", balance)
	b.noteRows(b.other, "SELECT balance FROM accounts ORDER BY id")
}

// suffer returns a step that causes a fault of the cluster. A file has none, so the program rolls back there instead.
func (b bank) suffer(fault func()) func(adder) error {
	return func(adder) error {
		if b.isFile() {
			return errAbandoned
		}
		fault()
		return nil
	}
}

func undisturbed(adder) error { return nil }

// failCommit violates a deferred foreign key. A file does not check it, so the program rolls back there instead.
func failCommit(b bank) {
	b.check(errorOf(b.other.Exec(`CREATE TABLE orphans(account REFERENCES accounts DEFERRABLE INITIALLY DEFERRED);
		CREATE TRIGGER orphan AFTER UPDATE ON accounts WHEN new.balance > 1000
		BEGIN INSERT INTO orphans VALUES (-1); END`)))
	b.transfer(func(add adder) error {
		b.check(add(2, 2000))
		if b.isFile() {
			return errAbandoned
		}
		return nil
	})
}

var transactions = []struct {
	name      string
	killsNode bool
	run       func(bank)
}{
	{name: "commits", run: func(b bank) { b.transfer(undisturbed) }},
	{name: "fails", run: func(b bank) {
		b.transfer(func(add adder) error { return add(1, -1000) })
		b.transfer(func(adder) error { return errAbandoned })
	}},
	{name: "fails to commit", run: failCommit},
	{name: "expires", run: func(b bank) {
		b.transfer(b.suffer(func() { // the other writer waits until the node ends the idle transaction
			b.check(errorOf(b.other.Exec("UPDATE accounts SET balance = balance")))
		}))
	}},
	{name: "loses its node", killsNode: true, run: func(b bank) { b.transfer(b.suffer(b.loseNode)) }},
}

// TestTransactions proves that a transaction has its whole effect or none, and that the very next call works.
func TestTransactions(t *testing.T) {
	c := startCluster(t)
	for _, scenario := range transactions {
		for name, open := range libraries {
			t.Run(scenario.name+"/"+name, func(t *testing.T) {
				if !scenario.killsNode {
					t.Parallel()
				}
				c.compare(t, func(s *site) {
					b := openBank(s, open)
					scenario.run(b)
					s.check(b.add(2, 1))
					b.transfer(undisturbed)
				})
			})
		}
	}
}

// TestMigrations proves that the rebuild of a parent keeps its children, whatever their foreign key action is.
func TestMigrations(t *testing.T) {
	c := startCluster(t)
	for name, open := range migrators {
		for _, action := range []string{"CASCADE", "SET NULL", "NO ACTION"} {
			t.Run(name+"/"+action, func(t *testing.T) {
				c.compare(t, func(s *site) { migrateTeams(s, open(s), action) })
			})
		}
	}
}

func migrateTeams(s *site, migrateTo migrator, action string) {
	db := s.observer()
	s.check(migrateTo(1))
	s.check(errorOf(db.Exec(`INSERT INTO teams(id, name) VALUES (1, 'red'), (2, 'blue');
		INSERT INTO players(id, team_id) VALUES (1, 1), (2, 1);
		CREATE TABLE fans(team_id INTEGER REFERENCES teams(id) ON DELETE ` + action + `);
		INSERT INTO fans VALUES (2)`)))
	s.check(migrateTo(2))
	s.check(errorOf(db.Exec("INSERT INTO teams(title) VALUES ('green')")))

	s.noteRows(db, `SELECT sql FROM sqlite_schema WHERE tbl_name IN ('teams', 'players', 'fans') ORDER BY name`)
	s.noteRows(db, "SELECT json_array(id, title, points) FROM teams ORDER BY id")
	changed := s.noteRows(db, "SELECT id FROM teams WHERE points = 5")
	children := s.noteRows(db, `SELECT title FROM teams
		JOIN (SELECT team_id FROM players UNION ALL SELECT team_id FROM fans) ON team_id = id ORDER BY 1`)
	if changed != 1 || children != 3 {
		s.Errorf("with %s, %d teams have the new default, and %d of 3 children remain", s.driver, changed, children)
	}
}

// TestRebuildWithoutTransaction proves that the drop of a parent is refused outside of a transaction, and that the
// steps of docs/driver.md then complete the migration with all rows.
func TestRebuildWithoutTransaction(t *testing.T) {
	c := startCluster(t)
	for name, open := range autocommitting {
		t.Run(name+"/repeated in a transaction", func(t *testing.T) {
			c.compare(t, func(s *site) {
				migrateTo, db := open(s), s.observer()
				migrateTeams(s, func(version int) error {
					err := migrateTo(version)
					if version == 1 || s.isFile() {
						return err
					}
					if err == nil || !strings.Contains(err.Error(), "have lost their parents") {
						s.Fatalf("the rebuild returns %v, want a refusal", err)
					}
					s.check(errorOf(db.Exec("DROP TABLE new_teams")))
					if name == "bun" { // it records a migration before it runs it
						s.check(errorOf(db.Exec("DELETE FROM bun_migrations WHERE name = '2'")))
					}
					return migrators[name](s)(version)
				}, "CASCADE")
			})
		})
		t.Run(name+"/foreign keys off", func(t *testing.T) {
			c.compare(t, func(s *site) {
				unchecked := *s
				if !s.isFile() {
					unchecked.dsn += "?foreign_keys=off"
				}
				migrateTeams(s, open(&unchecked), "CASCADE")
			})
		})
	}
}

// TestMigrationsAfterFailover proves that a tool which has lost its node can migrate at another one.
func TestMigrationsAfterFailover(t *testing.T) {
	c := startCluster(t)
	for name, open := range migrators {
		t.Run(name, func(t *testing.T) {
			c.compare(t, func(s *site) {
				migrateTo := open(s)
				migrateTeams(s, func(version int) error {
					if version == 2 && !s.isFile() {
						s.loseNode()
					}
					return migrateTo(version)
				}, "CASCADE")
			})
		})
	}
}

// TestBeginAsStatement proves that BEGIN and ROLLBACK work as statements of one sql.Conn.
func TestBeginAsStatement(t *testing.T) {
	startCluster(t).compare(t, func(s *site) {
		db := s.open()
		conn, err := db.Conn(s.Context())
		s.check(err)
		for _, statement := range []string{"CREATE TABLE t AS SELECT 1", "BEGIN", "DELETE FROM t", "ROLLBACK"} {
			s.check(errorOf(conn.ExecContext(s.Context(), statement)))
		}
		s.check(conn.Close())
		s.noteRows(db, "SELECT count(*) FROM t")
	})
}

// TestRequestedForeignKeys proves that a rebuild keeps the children that requested foreign keys delete on a file.
func TestRequestedForeignKeys(t *testing.T) {
	c := startCluster(t)
	for name, request := range map[string]struct{ file, cluster, pragmas string }{
		"DSN":           {"?_pragma=foreign_keys(1)", "?foreign_keys=on", ""},
		"DSN, restored": {"?_pragma=foreign_keys(1)", "?foreign_keys=on", "off on"},
		"pragma":        {"", "", "on"},
		"as a stand-in": {"", "?foreign_keys=off", "on"},
	} {
		t.Run(name, func(t *testing.T) {
			c.compare(t, func(s *site) {
				parameters := request.cluster
				if s.isFile() {
					parameters = request.file
				}
				db := s.openWith(s.driver, s.dsn+parameters)
				db.SetMaxOpenConns(1)
				for value := range strings.FieldsSeq(request.pragmas) {
					s.check(errorOf(db.Exec("PRAGMA foreign_keys=" + value)))
				}
				migrateTo := sqlMigrator(db)
				s.check(migrateTo(1))
				s.check(errorOf(db.Exec("INSERT INTO teams(id) VALUES (1); INSERT INTO players VALUES (1, 1)")))
				s.check(migrateTo(2))
				var players int
				s.check(db.QueryRow("SELECT count(*) FROM players").Scan(&players))
				if s.isFile() && players != 0 || !s.isFile() && players != 1 {
					s.Errorf("with %s, %d players remain", s.driver, players)
				}
			})
		})
	}
}
