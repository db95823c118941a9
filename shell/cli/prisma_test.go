package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// The commands of the manual apply a migration of Prisma once, and a rebuild in it keeps the child rows.
func TestPrismaMigrationOfManual(t *testing.T) {
	manual, err := os.ReadFile("../../docs/clients.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "\n## Prisma\n")
	commands := regexp.MustCompile(`(?m)^    rsqld (sql .*)$`).FindAllStringSubmatch(section, -1)
	if len(commands) != 2 {
		t.Fatalf("the manual has the commands %q", commands)
	}
	o := newOperator(t, 0)
	o.must(`sql -c "create table team(id integer primary key, n); create table player(team references team on delete ` +
		`cascade); insert into team values(1, 0); insert into player values(1)"`)
	migration := writeFile(t, t.TempDir(), "migration.sql", `-- RedefineTables
		PRAGMA defer_foreign_keys=ON;
		PRAGMA foreign_keys=OFF;
		CREATE TABLE "new_team" ("id" INTEGER NOT NULL PRIMARY KEY, "n" INTEGER NOT NULL);
		INSERT INTO "new_team" ("id", "n") SELECT "id", "n" + 1 FROM "team";
		DROP TABLE "team";
		ALTER TABLE "new_team" RENAME TO "team";
		PRAGMA foreign_keys=ON;
		PRAGMA defer_foreign_keys=OFF;`)
	apply := strings.Replace(commands[1][1], "prisma/migrations/NAME/migration.sql", migration, 1)
	o.must(commands[0][1])
	o.must(apply)
	o.must(commands[0][1])
	o.fails(apply, 1, "UNIQUE constraint failed")
	o.prints(`sql -c "select n from team join player on team = id"`, "1\n")
}
