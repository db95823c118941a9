package orms

import (
	"context"
	"database/sql"
	"errors"

	"entgo.io/ent/dialect"
	entsql "entgo.io/ent/dialect/sql"
	"entgo.io/ent/dialect/sql/sqlgraph"
	"entgo.io/ent/schema/field"
	"github.com/jmoiron/sqlx"
	"github.com/rqlite/gorqlite"
	_ "github.com/tursodatabase/libsql-client-go/libsql"
	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect/sqlitedialect"
	gormsqlite "gorm.io/driver/sqlite"
	"gorm.io/gorm"
	"xorm.io/xorm"
	"xorm.io/xorm/core"
)

// adder adds an amount to an account.
type adder func(id, amount int) error

// client is what the scenarios need from a library.
type client struct {
	add      adder
	balance  func(id int) (int, error)
	transact func(work func(adder) error) error

	sendsBatches bool // a transaction reaches the node only at its end
	hasStreams   bool // it speaks libSQL's protocol
}

var libraries = map[string]func(*site) client{
	"sql":           func(s *site) client { return sqlClient(s, s.open()) },
	"sqlx":          sqlxClient,
	"gorm":          func(s *site) client { return gormClient(openGorm(s)) },
	"gorm-prepared": func(s *site) client { return gormClient(openGorm(s).Session(&gorm.Session{PrepareStmt: true})) },
	"xorm":          xormClient,
	"ent":           entClient,
	"bun":           bunClient,
	"libsql":        libsqlClient,
	"gorqlite":      gorqliteClient,
}

const (
	addSQL     = "UPDATE accounts SET balance = balance + ? WHERE id = ?"
	balanceSQL = "SELECT balance FROM accounts WHERE id = ?"
)

type account struct {
	ID      int `xorm:"'id' pk" bun:",pk"`
	Balance int
}

func (account) TableName() string { return "accounts" }

type transaction interface {
	Commit() error
	Rollback() error
}

// within runs work in a transaction, for libraries that have no such function.
func within[T transaction](begin func() (T, error), work func(T) error) error {
	tx, err := begin()
	if err != nil {
		return err
	}
	if err := work(tx); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}

func sqlClient(s *site, db *sql.DB) client {
	prepared, err := db.Prepare(addSQL)
	s.check(err)
	with := func(stmt *sql.Stmt) adder {
		return func(id, amount int) error { return errorOf(stmt.Exec(amount, id)) }
	}
	return client{
		add: with(prepared),
		balance: func(id int) (balance int, err error) {
			err = db.QueryRow(balanceSQL, id).Scan(&balance)
			return balance, err
		},
		transact: func(work func(adder) error) error {
			return within(db.Begin, func(tx *sql.Tx) error { return work(with(tx.Stmt(prepared))) })
		},
	}
}

func sqlxClient(s *site) client {
	db := sqlx.NewDb(s.open(), s.driver)
	prepared, err := db.PrepareNamed("UPDATE accounts SET balance = balance + :balance WHERE id = :id")
	s.check(err)
	with := func(stmt *sqlx.NamedStmt) adder {
		return func(id, amount int) error { return errorOf(stmt.Exec(account{id, amount})) }
	}
	return client{
		add: with(prepared),
		balance: func(id int) (balance int, err error) {
			err = db.Get(&balance, balanceSQL, id)
			return balance, err
		},
		transact: func(work func(adder) error) error {
			return within(db.Beginx, func(tx *sqlx.Tx) error { return work(with(tx.NamedStmt(prepared))) })
		},
	}
}

func openGorm(s *site) *gorm.DB {
	db, err := gorm.Open(gormsqlite.New(gormsqlite.Config{Conn: s.open()}))
	s.check(err)
	return db
}

func gormClient(db *gorm.DB) client {
	with := func(db *gorm.DB) adder {
		return func(id, amount int) error {
			return db.Model(&account{ID: id}).Update("balance", gorm.Expr("balance + ?", amount)).Error
		}
	}
	return client{
		add: with(db),
		balance: func(id int) (int, error) {
			var a account
			err := db.First(&a, id).Error
			return a.Balance, err
		},
		transact: func(work func(adder) error) error {
			return db.Transaction(func(tx *gorm.DB) error { return work(with(tx)) })
		},
	}
}

func openXorm(s *site) *xorm.Engine {
	engine, err := xorm.NewEngineWithDB("sqlite3", "", core.FromDB(s.open()))
	s.check(err)
	return engine
}

func xormClient(s *site) client {
	engine := openXorm(s)
	with := func(db xorm.Interface) adder {
		return func(id, amount int) error { return errorOf(db.ID(id).Incr("balance", amount).Update(&account{})) }
	}
	return client{
		add: with(engine),
		balance: func(id int) (int, error) {
			var a account
			_, err := engine.ID(id).Get(&a)
			return a.Balance, err
		},
		transact: func(work func(adder) error) error {
			return errorOf(engine.Transaction(func(tx *xorm.Session) (any, error) { return nil, work(with(tx)) }))
		},
	}
}

func openEnt(s *site) *entsql.Driver {
	if s.isFile() { // ent refuses to migrate without foreign keys
		return entsql.OpenDB(dialect.SQLite, s.openWith(s.driver, s.dsn+"?_pragma=foreign_keys(1)"))
	}
	return entsql.OpenDB(dialect.SQLite, s.open())
}

// entTx makes a transaction a driver, whose own transactions are a part of it.
type entTx struct{ dialect.ExecQuerier }

func (tx entTx) Tx(context.Context) (dialect.Tx, error) { return dialect.NopTx(tx), nil }
func (entTx) Close() error                              { return nil }
func (entTx) Dialect() string                           { return dialect.SQLite }

// entClient calls the runtime of ent, as its generated code does.
func entClient(s *site) client {
	db, ctx := openEnt(s), s.Context()
	with := func(db dialect.Driver) adder {
		return func(id, amount int) error {
			key := &sqlgraph.FieldSpec{Column: "id", Type: field.TypeInt, Value: id}
			update := sqlgraph.NewUpdateSpec("accounts", []string{"id", "balance"}, key)
			update.AddField("balance", field.TypeInt, amount)
			return sqlgraph.UpdateNode(ctx, db, update)
		}
	}
	return client{
		add: with(db),
		balance: func(id int) (int, error) {
			var rows entsql.Rows
			if err := db.Query(ctx, balanceSQL, []any{id}, &rows); err != nil {
				return 0, err
			}
			defer rows.Close()
			return entsql.ScanInt(rows)
		},
		transact: func(work func(adder) error) error {
			begin := func() (dialect.Tx, error) { return db.Tx(ctx) }
			return within(begin, func(tx dialect.Tx) error { return work(with(entTx{tx})) })
		},
	}
}

func openBun(s *site) *bun.DB { return bun.NewDB(s.open(), sqlitedialect.New()) }

func bunClient(s *site) client {
	db, ctx := openBun(s), s.Context()
	with := func(db bun.IDB) adder {
		return func(id, amount int) error {
			update := db.NewUpdate().Model(&account{ID: id}).Set("balance = balance + ?", amount)
			return errorOf(update.WherePK().Exec(ctx))
		}
	}
	return client{
		add: with(db),
		balance: func(id int) (int, error) {
			a := account{ID: id}
			err := db.NewSelect().Model(&a).WherePK().Scan(ctx)
			return a.Balance, err
		},
		transact: func(work func(adder) error) error {
			return db.RunInTx(ctx, nil, func(_ context.Context, tx bun.Tx) error { return work(with(tx)) })
		},
	}
}

func openLibsql(s *site) *sql.DB {
	if s.isFile() {
		return s.openWith("libsql", s.dsn)
	}
	return s.openWith("libsql", s.cluster.balance(s.T, s.node)+"?authToken="+s.token)
}

func libsqlClient(s *site) client {
	c := sqlClient(s, openLibsql(s))
	c.hasStreams = true
	return c
}

func openGorqlite(s *site) *gorqlite.Connection {
	conn, err := gorqlite.Open("http://" + s.user + ":" + s.token + "@" + s.node.Address)
	s.check(err)
	s.Cleanup(conn.Close)
	return conn
}

// gorqliteClient uses database/sql for a file, which gorqlite cannot open.
func gorqliteClient(s *site) client {
	if s.isFile() {
		c := sqlClient(s, s.open())
		c.sendsBatches = true
		return c
	}
	conn := openGorqlite(s)
	statement := func(query string, args ...any) gorqlite.ParameterizedStatement {
		return gorqlite.ParameterizedStatement{Query: query, Arguments: args}
	}
	return client{
		sendsBatches: true,
		add: func(id, amount int) error {
			return errorOf(conn.WriteOneParameterized(statement(addSQL, amount, id)))
		},
		balance: func(id int) (balance int, err error) {
			rows, err := conn.QueryOneParameterized(statement(balanceSQL, id))
			if err == nil && rows.Next() {
				err = rows.Scan(&balance)
			}
			return balance, err
		},
		transact: func(work func(adder) error) error {
			var batch []gorqlite.ParameterizedStatement
			err := work(func(id, amount int) error {
				batch = append(batch, statement(addSQL, amount, id))
				return nil
			})
			if err != nil {
				return err
			}
			return errorOf(conn.WriteParameterized(batch))
		},
	}
}
