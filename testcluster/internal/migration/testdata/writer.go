// This program is built with the source of the first release. It writes what the tests convert:
//
//	writer first DSN     creates the schema and fills it
//	writer second DSN    adds more rows
//	writer load DSN      writes until an error, and prints the id of each acknowledged write
//	writer append DIR    appends entries to the log of a stopped single node, which the node has never seen
package main

import (
	"context"
	"database/sql"
	"encoding/binary"
	"fmt"
	"log"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/rsqld/rsqld/db/command"
	pb "github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

const schema = `
CREATE TABLE vals(id INTEGER PRIMARY KEY AUTOINCREMENT, v, dice DEFAULT (random()), at DEFAULT (strftime('%H:%M:%f', 'now', 'localtime')));
CREATE TABLE pairs(k TEXT, n INTEGER, v ANY, PRIMARY KEY (k, n)) STRICT, WITHOUT ROWID;
CREATE TABLE child(parent REFERENCES vals ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED, note TEXT UNIQUE);
CREATE VIRTUAL TABLE texts USING fts5(body);
CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1);
CREATE TRIGGER indexed AFTER INSERT ON child BEGIN INSERT INTO texts VALUES ('note ' || new.note); END;
CREATE TABLE raw(v UNIQUE);
CREATE TABLE repeated(v);
CREATE TABLE load(id INTEGER PRIMARY KEY, dice DEFAULT (random()));
PRAGMA user_version = 42`

var values = []any{nil, int64(math.MinInt64), int64(0), 0.1, math.Inf(1), "", "Zürich", "a\x00b\xff", []byte{}, []byte{0, 255}, true, time.Unix(1e9, 5e8).UTC()}

func main() {
	mode, target := os.Args[1], os.Args[2]
	if mode == "append" {
		appendEntries(target)
		return
	}
	db := must(sql.Open("rsqld", target))
	defer db.Close()
	switch mode {
	case "first":
		must(db.Exec(schema))
		fallthrough
	case "second":
		fill(db, mode)
	case "load":
		for id := 1; id <= 20000; id++ {
			must(db.Exec("INSERT INTO load(id) VALUES (?)", id))
			fmt.Println(id)
		}
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func fill(db *sql.DB, round string) {
	for i, v := range values {
		must(db.Exec("INSERT INTO vals(v) VALUES (?); INSERT INTO pairs VALUES (:k, ?, $v); INSERT INTO child VALUES (last_insert_rowid(), @k || ?)",
			v, sql.Named("k", round), i, sql.Named("v", v), i))
	}
	must(db.Exec("DELETE FROM vals WHERE id = (SELECT max(id) FROM vals)"))
	must(0, driver.RunTx(context.Background(), db, nil, func(tx *sql.Tx) error {
		must(tx.Exec("INSERT INTO boxes SELECT NULL, id, id + ? FROM vals LIMIT 2", 0.5))
		for _, text := range []string{"SAVEPOINT s", "DELETE FROM pairs", "ROLLBACK TO s", "RELEASE s",
			"INSERT INTO texts VALUES ('dice ' || hex(randomblob(4)) || ' ' || julianday('now'))"} {
			must(tx.Exec(text))
		}
		if _, err := tx.Exec("INSERT OR FAIL INTO child VALUES (1, ?), (1, 'first0')", round+" kept"); err == nil {
			log.Fatal("a duplicate was inserted")
		}
		must(tx.Exec("UPDATE pairs SET v = ? WHERE k = ? AND n = 1", []byte(round), round))
		return nil
	}))
	must(db.Exec("ANALYZE"))
}

// scripts mostly have other results in later releases. Each runs after a statement that inserts its number into raw.
var scripts = []string{
	"INSERT INTO raw VALUES ('counters ' || last_insert_rowid() || ' ' || changes() || ' ' || total_changes())",
	"CREATE TEMP TABLE t(a); DROP TABLE t",
	"SELECT 'a' REGEXP 'a'",
	"PRAGMA foreign_keys=off",
	"PRAGMA foreign_keys=on; PRAGMA defer_foreign_keys=on; -- permitted",
	"PRAGMA optimize",
	"DELETE FROM sqlite_stat1",
	"SELECT sqlite_version()",
	"SELECT * FROM _rsqld_meta",
	"SELECT * FROM pragma_table_list",
	"COMMIT",
	"VACUUM",
	"SELECT ?",
	"INSERT INTO child VALUES (12345, 'no parent')",
	"INSERT OR ROLLBACK INTO raw VALUES (0)",
	"INSERT INTO raw(rowid) VALUES (9223372036854775807)",
	"SELECT 'a' LIKE printf('%.1001c', 'a')",
	"SELECT json('no JSON')",
	"CREATE TABLE renamed(a); ALTER TABLE renamed RENAME TO _rsqld_mine",
	"CREATE TABLE made AS SELECT v FROM raw; ALTER TABLE made ADD w DEFAULT 7",
	"CREATE TABLE random_names AS SELECT 1 a, 1 a, 1 a, 1 a, 1 a, 1 a",
	"CREATE VIRTUAL TABLE words USING fts5vocab(texts, row)",
	"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 600) INSERT INTO repeated SELECT i FROM n",
	"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 99999) SELECT count(*) FROM n",
}

func script(sql string) *pb.Command {
	return &pb.Command{Body: &pb.Command_Script{Script: &pb.Script{Statements: []*pb.Statement{{Sql: sql}}}}}
}

// commands returns the scripts, and writes of sessions that are repeated, late, abandoned and expired.
func commands(now time.Time) (list []*pb.Command) {
	for i, text := range scripts {
		list = append(list, script(fmt.Sprintf("INSERT INTO raw VALUES (%d); %s", i, text)))
	}
	list = append(list, script("INSERT OR FAIL INTO raw VALUES ('or fail'), (0)"))
	write := func(made time.Time, seq uint64, c *pb.Command) {
		c.Session, c.Seq = binary.BigEndian.AppendUint64(nil, uint64(made.UnixNano())), seq
		c.Session = append(c.Session, "8 random"...)
		list = append(list, c)
	}
	insert := func(v string) *pb.Command { return script("INSERT INTO repeated VALUES ('" + v + "')") }
	write(now, 2, insert("once"))
	write(now, 2, insert("once"))
	write(now, 1, insert("late"))
	write(now, 3, &pb.Command{Body: &pb.Command_Abandon{Abandon: &pb.Abandon{}}})
	write(now, 3, insert("abandoned"))
	write(now, 4, insert("next"))
	write(now.Add(-2*time.Hour), 1, insert("expired"))
	write(now.Add(time.Hour), 1, insert("ahead"))
	return list
}

func appendEntries(dir string) {
	dir = filepath.Join(dir, "wal")
	owner := must(wal.Inspect(wal.OS(), dir))
	w, found, err := wal.Open(wal.Options{Dir: dir, Cluster: owner.Cluster, Node: owner.Node, Seed: 1})
	must(0, err)
	write, id, now := &raft.Write{Seq: 1, HardState: found.HardState}, found.Log.Last, time.Now()
	for _, c := range commands(now) {
		id.Index++
		c.Version, c.Time, c.Seed = 1, now.UnixNano(), uint64(id.Index)
		write.Entries = append(write.Entries, raft.Entry{ID: id, Kind: raft.EntryCommand, Data: must(command.Encode(c))})
	}
	must(0, w.Append(write))
	must(0, w.Close())
}
