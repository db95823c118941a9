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
	add       adder
	balance   func(id int) (int, error)
	transact  func(work func(adder) error) error
	store     func(document) error
	documents func(label int) ([]document, error) // in the order of their ids
}

var libraries = map[string]func(*site) client{
	"sql":           func(s *site) client { return sqlClient(s, s.open()) },
	"sqlx":          sqlxClient,
	"gorm":          func(s *site) client { return gormClient(openGorm(s)) },
	"gorm-prepared": func(s *site) client { return gormClient(openGorm(s).Session(&gorm.Session{PrepareStmt: true})) },
	"xorm":          xormClient,
	"ent":           entClient,
	"bun":           bunClient,
}

const (
	addSQL       = "UPDATE accounts SET balance = balance + ? WHERE id = ?"
	balanceSQL   = "SELECT balance FROM accounts WHERE id = ?"
	storeSQL     = "INSERT INTO documents(label, body, data) VALUES (?, ?, ?)"
	documentsSQL = "SELECT id, label, body, data FROM documents WHERE label = ? ORDER BY id"
)

type account struct {
	ID      int `xorm:"'id' pk" bun:",pk"`
	Balance int
}

func (account) TableName() string { return "accounts" }

// document is a row whose id the database chooses. The column of its label has the type TEXT.
type document struct {
	ID    int `xorm:"'id' pk autoincr" bun:",pk,autoincrement"`
	Label int
	Body  string
	Data  []byte
}

func (document) TableName() string { return "documents" }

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
		store: func(d document) error { return errorOf(db.Exec(storeSQL, d.Label, d.Body, d.Data)) },
		documents: func(label int) (all []document, err error) {
			rows, err := db.Query(documentsSQL, label)
			if err != nil {
				return nil, err
			}
			defer rows.Close()
			for rows.Next() {
				var d document
				if err := rows.Scan(&d.ID, &d.Label, &d.Body, &d.Data); err != nil {
					return nil, err
				}
				all = append(all, d)
			}
			return all, rows.Err()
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
		store: func(d document) error {
			return errorOf(db.NamedExec("INSERT INTO documents(label, body, data) VALUES (:label, :body, :data)", d))
		},
		documents: func(label int) (all []document, err error) {
			err = db.Select(&all, documentsSQL, label)
			return all, err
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
		store: func(d document) error { return db.Create(&d).Error },
		documents: func(label int) (all []document, err error) {
			err = db.Where("label = ?", label).Order("id").Find(&all).Error
			return all, err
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
		store: func(d document) error { return errorOf(engine.Insert(&d)) },
		documents: func(label int) (all []document, err error) {
			err = engine.Where("label = ?", label).Asc("id").Find(&all)
			return all, err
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
		store: func(d document) error {
			create := sqlgraph.NewCreateSpec("documents", sqlgraph.NewFieldSpec("id", field.TypeInt))
			create.SetField("label", field.TypeInt, d.Label)
			create.SetField("body", field.TypeString, d.Body)
			create.SetField("data", field.TypeBytes, d.Data)
			return sqlgraph.CreateNode(ctx, db, create)
		},
		documents: func(label int) (all []document, err error) {
			var rows entsql.Rows
			if err := db.Query(ctx, documentsSQL, []any{label}, &rows); err != nil {
				return nil, err
			}
			defer rows.Close()
			err = entsql.ScanSlice(rows, &all)
			return all, err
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
		store: func(d document) error { return errorOf(db.NewInsert().Model(&d).Exec(ctx)) },
		documents: func(label int) (all []document, err error) {
			err = db.NewSelect().Model(&all).Where("label = ?", label).Order("id").Scan(ctx)
			return all, err
		},
		transact: func(work func(adder) error) error {
			return db.RunInTx(ctx, nil, func(_ context.Context, tx bun.Tx) error { return work(with(tx)) })
		},
	}
}
