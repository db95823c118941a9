package orms

import (
	"database/sql"
	"fmt"
	"strings"
	"testing/fstest"

	"entgo.io/ent/dialect/sql/schema"
	"entgo.io/ent/schema/field"
	"github.com/golang-migrate/migrate/v4"
	migratesqlite "github.com/golang-migrate/migrate/v4/database/sqlite"
	"github.com/golang-migrate/migrate/v4/source/iofs"
	"github.com/pressly/goose/v3"
	bunmigrate "github.com/uptrace/bun/migrate"
	"xorm.io/xorm"
	xormmigrate "xorm.io/xorm/migrate"
)

// migrator brings the schema to a version. Version 1 has teams and their players. Version 2 renames the name of a team
// to title, and changes the default of its points, for which SQLite needs a rebuild.
type migrator func(version int) error

var migrators = map[string]func(*site) migrator{
	"sql":            func(s *site) migrator { return sqlMigrator(s.open()) },
	"gorm":           gormMigrator,
	"xorm":           func(s *site) migrator { return xormMigrator(s, importInTransaction) },
	"ent":            entMigrator,
	"bun":            func(s *site) migrator { return bunMigrator(s, ".tx.up.sql") },
	"goose":          gooseMigrator,
	"golang-migrate": golangMigrator,
}

// autocommitting contains the forms of migrators that begin no transaction.
var autocommitting = map[string]func(*site) migrator{
	"xorm": func(s *site) migrator { return xormMigrator(s, importAlone) },
	"bun":  func(s *site) migrator { return bunMigrator(s, ".up.sql") },
}

// scripts contains the statements of each version, for the tools that do not derive them from a model.
var scripts = map[int][]string{
	1: {
		"CREATE TABLE teams(id INTEGER PRIMARY KEY, name TEXT, points INTEGER DEFAULT 1);",
		"CREATE TABLE players(id INTEGER PRIMARY KEY, team_id INTEGER REFERENCES teams(id) ON DELETE CASCADE);",
	},
	2: {
		"CREATE TABLE new_teams(id INTEGER PRIMARY KEY, title TEXT, points INTEGER DEFAULT 5);",
		"INSERT INTO new_teams SELECT id, name, points FROM teams;",
		"DROP TABLE teams;",
		"ALTER TABLE new_teams RENAME TO teams;",
	},
}

// scriptFiles returns the scripts up to a version in the format of a tool.
func scriptFiles(version int, extension, header, separator string) fstest.MapFS {
	files := fstest.MapFS{}
	for v := 1; v <= version; v++ {
		text := header + strings.Join(scripts[v], separator)
		files[fmt.Sprint(v, "_teams", extension)] = &fstest.MapFile{Data: []byte(text)}
	}
	return files
}

func sqlMigrator(db *sql.DB) migrator {
	return func(version int) error {
		return within(db.Begin, func(tx *sql.Tx) error {
			for _, statement := range scripts[version] {
				if _, err := tx.Exec(statement); err != nil {
					return err
				}
			}
			return nil
		})
	}
}

// gormMigrator rebuilds the table twice: for the default with foreign keys off, and then for the unique constraint
// with the value that gorm has restored.
func gormMigrator(s *site) migrator {
	db := openGorm(s)
	type player struct{ ID, TeamID int }
	return func(version int) error {
		if version == 1 {
			type Team struct {
				ID      int
				Name    string
				Points  int      `gorm:"default:1"`
				Players []player `gorm:"constraint:OnDelete:CASCADE"`
			}
			return db.AutoMigrate(&Team{}, &player{})
		}
		type Team struct {
			ID      int
			Points  int      `gorm:"default:5"`
			Title   string   `gorm:"unique"`
			Players []player `gorm:"constraint:OnDelete:CASCADE"`
		}
		s.check(db.Migrator().RenameColumn(&Team{}, "name", "title"))
		return db.AutoMigrate(&Team{}, &player{})
	}
}

// xormMigrator runs the scripts, because Sync changes no column in SQLite.
func xormMigrator(s *site, run func(e *xorm.Engine, script string) error) migrator {
	engine := openXorm(s)
	var all []*xormmigrate.Migration
	return func(version int) error {
		all = append(all, &xormmigrate.Migration{ID: fmt.Sprint(version), Migrate: func(e *xorm.Engine) error {
			return run(e, strings.Join(scripts[version], "\n"))
		}})
		return xormmigrate.New(engine, xormmigrate.DefaultOptions, all).Migrate()
	}
}

func importAlone(e *xorm.Engine, script string) error {
	return errorOf(e.Import(strings.NewReader(script)))
}

func importInTransaction(e *xorm.Engine, script string) error {
	return errorOf(e.Transaction(func(tx *xorm.Session) (any, error) { return tx.Import(strings.NewReader(script)) }))
}

func entMigrator(s *site) migrator {
	db := openEnt(s)
	return func(version int) error {
		m, err := schema.NewMigrate(db)
		s.check(err)
		if version == 1 {
			return m.Create(s.Context(), entTables("name", 1)...)
		}
		s.check(errorOf(db.DB().Exec("ALTER TABLE teams RENAME COLUMN name TO title"))) // ent detects no renaming
		return m.Create(s.Context(), entTables("title", 5)...)
	}
}

// entTables returns the tables as ent's generator describes them.
func entTables(name string, points int) []*schema.Table {
	id := func() *schema.Column { return &schema.Column{Name: "id", Type: field.TypeInt, Increment: true} }
	teams := schema.NewTable("teams").AddPrimary(id()).
		AddColumn(&schema.Column{Name: name, Type: field.TypeString}).
		AddColumn(&schema.Column{Name: "points", Type: field.TypeInt, Default: points})
	players := schema.NewTable("players").AddPrimary(id()).
		AddColumn(&schema.Column{Name: "team_id", Type: field.TypeInt, Nullable: true})
	players.AddForeignKey(&schema.ForeignKey{
		Symbol: "players_team", Columns: players.Columns[1:],
		RefTable: teams, RefColumns: teams.PrimaryKey, OnDelete: schema.Cascade,
	})
	return []*schema.Table{teams, players}
}

func bunMigrator(s *site, extension string) migrator {
	db := openBun(s)
	return func(version int) error {
		all := bunmigrate.NewMigrations()
		s.check(all.Discover(scriptFiles(version, extension, "", "\n--bun:split\n")))
		m := bunmigrate.NewMigrator(db, all)
		s.check(m.Init(s.Context()))
		return errorOf(m.Migrate(s.Context()))
	}
}

func gooseMigrator(s *site) migrator {
	files := scriptFiles(len(scripts), ".sql", "-- +goose Up\n", "\n")
	provider, err := goose.NewProvider(goose.DialectSQLite3, s.open(), files)
	s.check(err)
	return func(version int) error { return errorOf(provider.UpTo(s.Context(), int64(version))) }
}

func golangMigrator(s *site) migrator {
	source, err := iofs.New(scriptFiles(len(scripts), ".up.sql", "", "\n"), ".")
	s.check(err)
	db, err := migratesqlite.WithInstance(s.open(), &migratesqlite.Config{})
	s.check(err)
	m, err := migrate.NewWithInstance("iofs", source, "sqlite", db)
	s.check(err)
	return func(version int) error { return m.Migrate(uint(version)) }
}
