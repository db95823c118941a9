"use strict";
const { EventEmitter } = require("node:events");
const { isDate, isRegExp } = require("node:util").types;
const { failure } = require("./errors.js");
const { truncate } = require("./orms.js");

/** @import { Session } from "./session.js" */
/** @import { Row } from "./stream.js" */
/**
 * Schedule runs a task, and calls back with null and the values that it returns, or with its error.
 * @typedef {(self: EventEmitter, callback: unknown, task: (session: Session) => Promise<unknown[]>) => void} Schedule
 */

/** The key of the Schedule of a Database. */
const SCHEDULE = Symbol("schedule");

/** @param {unknown[]} args @returns {Function | undefined} */
const popCallback = (args) => (typeof args.at(-1) === "function" ? /** @type {Function} */ (args.pop()) : undefined);

/** Statement is SQL with its parameters. The server compiles it at each use. Sequelize tests the name of this class. */
class Statement extends EventEmitter {
  /** @type {import("./values.js").Params} */
  #params = [];
  /** The rows that get() has yet to return. @type {Promise<Iterator<Row>> | undefined} */
  #rows;
  #isFinalized = false;
  #database;
  #schedule;
  #maxRows;

  /**
   * The statement is compiled only if a callback waits for its error.
   * @param {{[SCHEDULE]: Schedule}} database @param {string} sql @param {Function} [callback]
   * @param {number} [maxRows] The most that get() will be asked for.
   */
  constructor(database, sql, callback, maxRows = Infinity) {
    super();
    if (!database?.[SCHEDULE]) throw new TypeError("Database object expected");
    if (typeof sql !== "string") throw new TypeError("SQL query expected");
    this.sql = sql;
    this.#database = database;
    this.#schedule = database[SCHEDULE];
    this.#maxRows = maxRows;
    if (callback) this.#schedule(this, callback, (session) => session.call("describe", sql).then(() => []));
  }

  /** @param {any[]} args */
  bind(...args) { return this.#call(args, async () => []); }

  /** @param {any[]} args */
  run(...args) {
    return this.#call(args, async (session) => {
      const { changes = 0 } = await (truncate(session, this.sql) ?? session.call("execute", this.sql, this.#params));
      Object.assign(this, { lastID: session.lastID, changes });
      return [];
    });
  }

  /** @param {any[]} args */
  all(...args) {
    return this.#call(args, async (session) => {
      const { rows } = await (truncate(session, this.sql) ?? session.all(this.sql, this.#params));
      return [rows];
    });
  }

  /** get returns the next row. @param {any[]} args */
  get(...args) {
    return this.#call(args, async (session) => {
      const rows = this.#rows ??= session.all(this.sql, this.#params, this.#maxRows).then((r) => r.rows.values());
      rows.catch(() => { if (this.#rows === rows) this.#rows = undefined; }); // the next call starts again
      return [(await rows).next().value];
    }, { continues: true });
  }

  /** each gives an error to both callbacks, so that neither takes a part of the rows for all. @param {any[]} args */
  each(...args) {
    const last = popCallback(args), first = popCallback(args), onRow = first ?? last, complete = first && last;
    let count = 0;
    const finish = (/** @type {Error | null} */ error) => {
      if (error) onRow?.call(this, error);
      complete?.call(this, error, count);
    };
    return this.#call(onRow ? [...args, finish] : args, async (session) => {
      await session.call("execute", this.sql, this.#params, (row) => {
        count++;
        process.nextTick(() => onRow?.call(this, null, row));
      });
      return [];
    });
  }

  /** map returns the rows by their first column. Of two columns, the second stands for the row. @param {any[]} args */
  map(...args) {
    return this.#call(args, async (session) => {
      const { rows } = await session.all(this.sql, this.#params), [key, value, more] = Object.keys(rows[0] ?? {});
      return [Object.fromEntries(rows.map((row) => [row[key], more === undefined ? row[value] : row]))];
    });
  }

  /** @param {Function} [callback] */
  reset(callback) { return this.bind(callback ?? (() => {})); }

  /** @param {Function} [callback] */
  finalize(callback) {
    if (callback) this.#schedule(this, callback, (session) => session.wait().then(() => []));
    this.#isFinalized = true;
    return this.#database;
  }

  /** @param {any[]} args @param {(session: Session) => Promise<unknown[]>} task */
  #call(args, task, { continues = false } = {}) {
    const callback = popCallback(args), [first] = args;
    const isValue = Object(first) !== first || ArrayBuffer.isView(first) || isDate(first) || isRegExp(first);
    const params = isValue ? args : first, binds = Object.keys(params).length > 0;
    if (binds) this.#params = Array.isArray(params) ? [...params] : { ...params };
    if (binds || !continues) this.#rows = undefined;
    this.#schedule(this, callback, async (session) => {
      if (this.#isFinalized) throw failure("SQLITE_MISUSE", "Statement is already finalized");
      return task(session);
    });
    return this;
  }
}

exports.SCHEDULE = SCHEDULE;
exports.Statement = Statement;
exports.popCallback = popCallback;
