// Plain SQLite decides where a statement ends, and whether a script leaves a transaction open.
import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import test from "node:test";
import { bare, leavesOpen, split } from "../../../db/standin/node/syntax.js";

const STATEMENTS = [
  "BEGIN", "begin immediate transaction", "COMMIT", "End Transaction", "ROLLBACK", "rollback transaction",
  "SAVEPOINT a", "savepoint [B c]", "RELEASE 'A'", "release savepoint `b c`", "ROLLBACK TO a",
  "PRAGMA main.cache_size(9)",
  "SELECT 'İ; begin', \"x\" FROM t", "INSERT INTO t VALUES ('it''s; commit')", "SELECT CASE WHEN 1 THEN 2 END",
  "CREATE TEMP TRIGGER IF NOT EXISTS g AFTER DELETE ON t BEGIN SELECT CASE 1 WHEN 1 THEN 1 END; SELECT ';'; /**/ END",
];
const GAPS = ["", " ", "\n", " -- ; rollback '\n", "/* ; begin \" */"];

test("random scripts have the statements and the transaction that SQLite finds", () => {
  let state = Number(process.env.SEED ?? 1);
  const pick = (list) => list[(state = (state * 48271) % 2147483647 || 1) % list.length];
  for (let round = 0; round < 300; round++) {
    using db = new DatabaseSync(":memory:");
    db.exec("CREATE TABLE t(x)");
    const executed = [];
    for (let i = 0; i < 8; i++) {
      const sql = pick(GAPS) + pick(STATEMENTS) + pick(GAPS);
      try {
        db.exec(sql);
        executed.push(sql);
      } catch (error) {
        assert.match(error.message, /transaction|savepoint/);
      }
    }
    const script = executed.join(pick([";", ";;", "; ;"])) + pick(["", ";"]), parts = split(script, bare(script));
    assert.deepEqual(parts.map((part) => part.sql), executed);
    assert.equal(leavesOpen(parts), db.isTransaction, script);
    const cut = script.slice(0, state % (script.length + 1));
    assert.equal(bare(cut).length, cut.length);
    assert.ok(split(cut, bare(cut)).every((part) => cut.includes(part.sql)));
  }
});
