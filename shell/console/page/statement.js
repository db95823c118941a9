// @ts-check
// Execution of SQL through the protocol of libSQL clients.

import { database, parts, request } from "./api.js";

/** @import { Value } from "./value.js" */
/**
 * @typedef {{sql: string, args?: Value[]}} Statement
 * @typedef {{message: string, code?: string, offset?: number}} Failure
 * @typedef {object} Result
 * @property {string[]} columns
 * @property {(string | null)[]} types the declared types of the columns
 * @property {Value[][]} rows
 * @property {number} changed the number of changed rows
 * @property {boolean} wrote
 * @property {boolean} cut there are more rows than the limit
 * @property {number} began the moment before the request
 * @property {number} ended the moment after the last row
 * @property {number} index the newest log entry after the request
 * @property {Failure} [error]
 * @typedef {object} Options
 * @property {Value[]} [args]
 * @property {string} [level]
 * @property {boolean} [readOnly]
 * @property {AbortSignal} [signal]
 * @property {number} [limit] the number of rows to read
 * @property {(row: Value[], columns: string[]) => void} [receive] takes the rows instead of the result
 */

const path = "/v3/cursor";
// The browser stops to measure requests when it keeps too many.
performance.addEventListener("resourcetimingbufferfull", () => performance.clearResourceTimings());

/** seen is the newest log entry that the user has seen, in any part of the page. */
let seen = 0;

/** took returns the time in microseconds from the first request after a moment to its answer, without the work of the page. @param {number} began */
export function took(began) {
  const entry = performance.getEntriesByName(new URL(path, location.href).href).find((e) => e.startTime >= began);
  const { requestStart, responseStart } = /** @type {PerformanceResourceTiming} */ (entry);
  return (responseStart - requestStart) * 1000;
}

/** Failed is the error of a statement that the node has refused. */
export class Failed extends Error {
  /** @param {Failure} failure */
  constructor({ message, code }) {
    super(message);
    this.code = code;
  }
}

/** query executes a statement outside of any transaction, and throws its error. @param {Statement} statement @param {Options} [options] */
export async function query({ sql, args }, options) {
  const result = await new Session().execute(sql, { ...options, args });
  if (result.error) throw new Failed(result.error);
  return result;
}

/** Session keeps an open transaction between requests. */
export class Session {
  /** @type {string | null} */
  baton = null;
  #database = ""; // of the stream

  /** execute executes one statement. It throws an error if the answer is incomplete. @param {string} sql @param {Options} [options] */
  async execute(sql, { args, level = "session", readOnly = false, signal, limit = Infinity, receive } = {}) {
    const own = readOnly && !this.baton; // a read-only transaction for this statement
    const mayStay = this.baton || (!own && /^(begin|savepoint|pragma)\b/i.test(sql)); // a long answer has a stream also without a transaction
    const steps = (own ? [{ sql: "BEGIN TRANSACTION READONLY" }, { sql, args }, { sql: "ROLLBACK" }] : [{ sql, args }]).map((stmt) => ({ stmt }));
    const began = performance.now();
    if (!this.baton) this.#database = database();
    const headers = { "X-Namespace": this.#database, "X-Rsqld-Level": level, "X-Rsqld-Index": String(seen) };
    const response = await request(path, { body: { baton: this.baton, batch: { steps } }, signal, headers });
    seen = Math.max(seen, Number(response.headers.get("X-Rsqld-Index")));
    /** @type {Result} */
    const result = { columns: [], types: [], rows: [], changed: 0, wrote: false, cut: false, began, ended: began, index: seen };
    let current = false, complete = false; // the lines belong to the statement, and its last one has arrived
    for await (const text of parts(response, "\n")) {
      const line = JSON.parse(text);
      if (line.type === undefined) this.baton = line.baton?.startsWith("state.") ? null : line.baton; // a state token is no transaction
      else if (line.type === "step_begin") current = line.step === (own ? 1 : 0);
      else if (line.type === "step_error") result.error ??= line.error;
      if (!current) continue;
      /** @type {{name: string, decltype: string | null}[]} */
      const cols = line.cols;
      if (line.type === "step_begin") [result.columns, result.types] = [cols.map((c) => c.name), cols.map((c) => c.decltype)];
      else if (line.type === "step_end") [result.changed, result.wrote, complete] = [line.affected_row_count, line.last_insert_rowid !== null, true];
      else if (line.type !== "row") continue;
      else if (receive) receive(line.row, result.columns);
      else if ((result.cut = result.rows.length === limit)) break;
      else result.rows.push(line.row);
    }
    result.ended = performance.now();
    if (!complete && !result.cut && !result.error) throw new Error("the answer is incomplete");
    if (result.cut && !mayStay) this.baton = null; // the node ends the stream of a dropped answer
    if (!mayStay || (!result.error && /^(commit|end|rollback)\b(?!.*\bto\b)/i.test(sql))) await this.close();
    return result;
  }

  /** close ends the stream, and rolls back its transaction if it is open. */
  async close() {
    const baton = this.baton;
    this.baton = null;
    if (baton) await request("/v3/pipeline", { body: { baton, requests: [{ type: "close" }] }, headers: { "X-Namespace": this.#database } });
  }
}
