import assert from "node:assert/strict";
import { inspect, isDeepStrictEqual } from "node:util";
import { call } from "./helpers.mjs";

// The deferred key has a table of its own. If a row fails for another key, SQLite keeps counting its deferred
// violation, and a file then refuses a COMMIT without any orphan.
const schema = `
  CREATE TABLE parent(id INTEGER PRIMARY KEY, name TEXT UNIQUE, any, n INTEGER CHECK (n IS NOT 3));
  CREATE TABLE child(id INTEGER PRIMARY KEY AUTOINCREMENT, parent REFERENCES parent ON DELETE CASCADE, note);
  CREATE TABLE late(parent REFERENCES parent DEFERRABLE INITIALLY DEFERRED)`;

const values = [null, undefined, true, false, 0, -0, 3, 7, -1.5, 2 ** 31 - 1, 2 ** 31, -(2 ** 31), 1.7e12, 1e300,
  Infinity, -Infinity, NaN, "", "7", "a\0b", "it's ?", "Zürich\n東\u2028😀", "\ud83d", Buffer.from([0, 255, 10]),
  Buffer.alloc(0), new Uint8Array([1, 2, 3, 4]).subarray(1, 3), new Date(1.7e12)];

/** callsOf returns a function that returns the next call: its method, its SQL and its parameters. */
function callsOf(seed) {
  const below = (n) => (seed = Math.imul(seed, 1664525) + 1013904223 >>> 0, Math.floor(seed / 2 ** 32 * n));
  const pick = (list) => list[below(list.length)], value = () => pick(values), id = () => 1 + below(8);
  const calls = [
    () => ["run", `INSERT ${pick(["", "OR IGNORE", "OR REPLACE"])} INTO parent VALUES (?, ?, ?, ?)`,
      [pick([id(), id(), null, "x"]), value(), value(), pick([1, 2, 3])]],
    () => ["run", "INSERT INTO parent(name, any) VALUES (:name, @any) -- why?", { ":name": value(), "@any": value() }],
    () => ["run", "INSERT INTO child(parent, note) VALUES ($2, $1)", { $1: value(), $2: id() }],
    () => ["run", ...pick([["INSERT INTO late VALUES (?)", [id()]], ["DELETE FROM late WHERE 1", []]])],
    () => ["run", "UPDATE parent SET any = ?2 WHERE id > ?1", [id(), value()]],
    () => ["run", "/* commit; */ DELETE FROM parent WHERE id = ?;", [id()]],
    () => ["all", "UPDATE parent SET n = n + 1 WHERE id = ? RETURNING *", [id()]],
    () => ["all", "SELECT *, typeof(any) FROM parent ORDER BY id", []],
    () => ["all", "SELECT * FROM child ORDER BY id", []],
    () => ["all", `SELECT ?1 AS v, typeof(?1) AS "t?", hex(?1) AS [:h], ? AS missing, '?' AS a$b, "text" AS s`,
      [value()]],
    () => ["all", ...pick([["SELECT * FROM absent", []], ["SELEC 1", []], ["SELECT ?", [1, 2]]])],
    () => ["all", "SELECT * FROM pragma_foreign_keys, pragma_recursive_triggers, pragma_table_info('child')", []],
    () => [pick(["all", "exec"]), `${pick(["PRAGMA", "/**/pragma"])} ${pick(["foreign_keys", "recursive_triggers"])}` +
      pick(["=on", " = OFF;", "(1)", "='no'"]), []],
    () => ["exec", `PRAGMA foreign_keys=${pick(["on", "off"])}; DELETE FROM parent WHERE id = ${id()}`],
    () => ["exec", `UPDATE parent SET n = 1 WHERE id = ${id()}; INSERT INTO child(parent) VALUES (${id()})`],
    () => [pick(["all", "exec"]), pick(["BEGIN", "begin immediate;", "COMMIT", "END TRANSACTION", "ROLLBACK"]), []],
    () => ["all", `${pick(["SAVEPOINT", "RELEASE", "ROLLBACK TO"])} ${pick(["a", "\"b\""])}`, []],
  ];
  return () => pick(calls)();
}

/** compare makes the same calls on two databases, and returns the outcomes that have occurred. */
export async function compare(file, db, seed, count) {
  const next = callsOf(seed), history = [], outcomes = new Set();
  for (const side of [file, db]) await call(side, "exec", schema);
  for (let i = 0; i < count; i++) {
    const [method, sql, params] = next();
    const [want, got] = await Promise.all([file, db].map((side) =>
      call(side, method, sql, ...(method === "exec" ? [] : [params])).then(
        (result) => (method !== "run" ? { result }
          : { changes: result.changes, id: /^INSERT/.test(sql) && result.changes && result.lastID }),
        ({ code, errno, message }) => ({ code, errno, message: code === "SQLITE_CONSTRAINT" && message }))));
    history.push(`${sql} ${inspect(params)}: ${want.code ?? "ok"}`);
    if (!isDeepStrictEqual(got, want)) {
      assert.fail(`seed ${seed}: got ${inspect(got, { depth: 4 })}, want ${inspect(want, { depth: 4 })} after\n` +
        history.slice(-30).join("\n"));
    }
    outcomes.add(want.code ?? "ok");
  }
  return outcomes;
}
