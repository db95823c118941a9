//go:build glebarez

package main

import (
	"database/sql/driver"
	"errors"
	"time"

	glebarez "github.com/glebarez/go-sqlite"
	_ "github.com/glebarez/go-sqlite/compat"
	"github.com/glebarez/sqlite"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
)

// drivers contains the name of each driver in database/sql. This one cannot share a program with modernc.org/sqlite.
var drivers = map[string]string{"glebarez": "sqlite"}

// describe returns the type and the codes of an error.
func describe(err error) []any {
	if e, is := err.(*glebarez.Error); is {
		return []any{"glebarez.Error", e.Code()}
	}
	return []any{"error"}
}

func init() {
	glebarez.MustRegisterScalarFunction("double", 1,
		func(_ *glebarez.FunctionContext, args []driver.Value) (driver.Value, error) {
			return 2 * args[0].(int64), nil
		})
}

type account struct {
	ID     uint
	Name   string `gorm:"uniqueIndex;size:20"`
	Joined time.Time
	Active bool
	Photo  []byte
}

var ofDrivers = []scenario{
	{name: "a function", run: func(p *program) { p.query("SELECT double(2)") }},
	{name: "the second name", run: func(p *program) {
		p.use("sqlite3", p.file)
		p.query("SELECT * FROM t")
	}},
	{name: "GORM", run: func(p *program) {
		db, err := gorm.Open(&sqlite.Dialector{Conn: p.db}, &gorm.Config{TranslateError: true, Logger: logger.Discard})
		check(err)
		for range 2 {
			check(db.AutoMigrate(new(account)))
			err := db.Create(&account{Name: "ann", Joined: leap, Active: true, Photo: []byte{1}}).Error
			p.print(err, errors.Is(err, gorm.ErrDuplicatedKey))
		}
		check(db.Migrator().AlterColumn(new(account), "Name"))
		var accounts []account
		var untyped []map[string]any
		check(errors.Join(db.Find(&accounts, "joined = ?", leap).Error, db.Table("accounts").Find(&untyped).Error))
		p.print(accounts, untyped)
		p.query("SELECT sql FROM sqlite_schema WHERE tbl_name = 'accounts' ORDER BY name")
	}},
}
