// @ts-check
// The part of the API of sqlite3 that tests need on a file. The original has no binary in its package, so this is
// node:sqlite with the original's defaults and its rules for parameters.
import { DatabaseSync } from "node:sqlite";

export const OPEN_READWRITE = 2, OPEN_CREATE = 4;

/** @type {Record<number, string>} */
const codes = { 1: "ERROR", 5: "BUSY", 19: "CONSTRAINT", 20: "MISMATCH", 25: "RANGE" };

/** @param {any} value */
function bound(value) {
  if (typeof value === "boolean" || typeof value === "number" && new Int32Array([value])[0] === value) {
    return BigInt(value);
  }
  return value instanceof Date ? value.getTime() : value ?? null;
}

/** @param {Record<string, unknown>} row */
const read = (row) =>
  Object.fromEntries(Object.entries(row).map(([k, v]) => [k, v instanceof Uint8Array ? Buffer.from(v) : v]));

export class Database {
  #db;

  /** @param {string} path @param {any[]} args */
  constructor(path, ...args) {
    this.#db = new DatabaseSync(path,
      { enableForeignKeyConstraints: false, enableDoubleQuotedStringLiterals: true, timeout: 5000 });
    this.#call(args.at(-1), () => []);
  }

  /** @param {string} sql @param {any} params @param {Function} [callback] */
  run(sql, params, callback) {
    this.#query(sql, params, callback, (statement, values) => {
      const { changes, lastInsertRowid } = statement.run(...values);
      return [{ changes, lastID: lastInsertRowid }];
    });
  }

  /** @param {string} sql @param {any} params @param {Function} [callback] */
  all(sql, params, callback) {
    this.#query(sql, params, callback, (statement, values) => [{}, statement.all(...values).map(read)]);
  }

  /** @param {string} sql @param {Function} callback */
  exec(sql, callback) { this.#call(callback, () => [this.#db.exec(sql)]); }
  /** @param {Function} [callback] */
  close(callback) { this.#call(callback, () => [this.#db.close()]); }
  /** @param {Function} work */
  serialize(work) { work(); }

  /**
   * @param {string} sql @param {any} params @param {Function | undefined} callback
   * @param {(statement: import("node:sqlite").StatementSync, values: any[]) => unknown[]} work
   */
  #query(sql, params = [], callback, work) {
    if (typeof params === "function") [params, callback] = [[], params];
    const named = () => [Object.fromEntries(Object.entries(params).map(([name, value]) => [name, bound(value)]))];
    this.#call(callback, () => work(this.#db.prepare(sql), Array.isArray(params) ? params.map(bound) : named()));
  }

  /** @param {Function | undefined} callback @param {() => unknown[]} work It returns `this` and the values. */
  #call(callback, work) {
    try {
      const [self, ...values] = work();
      process.nextTick(() => callback?.call(self, null, ...values));
    } catch (cause) {
      if (!callback) throw cause;
      const { errcode, message } = Object(cause), errno = errcode & 255, code = `SQLITE_${codes[errno]}`;
      process.nextTick(callback, Object.assign(new Error(`${code}: ${message}`), { code, errno }));
    }
  }
}
