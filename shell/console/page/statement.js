// Execution of SQL through the protocol of libSQL clients.

import { parts, request } from "./api.js";

/** maxRows is the number of rows of a result that the page reads. */
export const maxRows = 10000;

const path = "/v3/cursor";
// The browser stops to measure requests when it keeps too many.
performance.addEventListener("resourcetimingbufferfull", () => performance.clearResourceTimings());

/** took returns the time in microseconds from the first request after a moment to its answer, without the work of the page. */
export function took(began) {
  const { requestStart, responseStart } = performance.getEntriesByName(new URL(path, location).href).find((e) => e.startTime >= began);
  return (responseStart - requestStart) * 1000;
}

/** Session keeps what the next request needs: an open transaction, and the newest log entry that the user has seen. */
export class Session {
  baton = null;
  index = 0;

  /**
   * execute executes one statement and returns {columns, rows, changed, wrote, error, cut, began, index}. began is the moment
   * before the request, index the newest log entry after it.
   */
  async execute(sql, { level = "session", readOnly = false, signal } = {}) {
    const own = readOnly && !this.baton; // a read-only transaction for this statement
    const steps = own ? [{ stmt: { sql: "BEGIN TRANSACTION READONLY" } }, { stmt: { sql } }, { stmt: { sql: "ROLLBACK" } }] : [{ stmt: { sql } }];
    const stop = new AbortController();
    signal?.addEventListener("abort", () => stop.abort(signal.reason));
    const result = { columns: [], rows: [], changed: 0, wrote: false, began: performance.now() };
    const response = await request(path, {
      body: { baton: this.baton, batch: { steps } }, signal: stop.signal,
      headers: { "X-Rsqld-Level": level, "X-Rsqld-Index": String(this.index) },
    });
    result.index = this.index = Math.max(this.index, Number(response.headers.get("X-Rsqld-Index")));
    for await (const line of parts(response, "\n")) {
      this.#read(JSON.parse(line), result, own ? 1 : 0);
      if (result.cut) {
        stop.abort();
        break;
      }
    }
    if (!result.error && /^(commit|end|rollback)\b(?!.*\bto\b)/i.test(sql)) await this.close();
    return result;
  }

  /** close ends the stream, and rolls back its transaction if it is open. */
  async close() {
    const baton = this.baton;
    this.baton = null;
    if (baton) await request("/v3/pipeline", { body: { baton, requests: [{ type: "close" }] } });
  }

  /** #read adds a line of the answer to the result of a step. */
  #read(line, result, step) {
    if (line.type === undefined) this.baton = line.baton?.startsWith("state.") ? null : line.baton; // a state token is no transaction
    else if (line.type === "step_begin") result.step = line.step;
    else if (line.type === "step_error" && !result.error) result.error = line.error;
    if (result.step !== step) return;
    if (line.type === "step_begin") result.columns = line.cols.map((c) => c.name);
    else if (line.type === "row") result.cut = result.rows.push(line.row) === maxRows;
    else if (line.type === "step_end") Object.assign(result, { changed: line.affected_row_count, wrote: line.last_insert_rowid !== null });
  }
}

/** show returns a value as text. */
export function show(value) {
  if (value.type === "blob") {
    const bytes = atob(value.base64.padEnd(Math.ceil(value.base64.length / 4) * 4, "="));
    const hex = Array.from(bytes.slice(0, 24), (c) => c.charCodeAt(0).toString(16).padStart(2, "0")).join("");
    return `x'${hex}${bytes.length > 24 ? `…' (${bytes.length} bytes)` : "'"}`;
  }
  return value.type === "null" ? "NULL" : String(value.value);
}
