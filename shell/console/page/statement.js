// @ts-check
// The sessions of the page, and statements outside of the editor.

import { database, token } from "./api.js";
import { Session, path } from "./session.js";
import { level } from "./switches.js";

/** @import { Failure, Options, Saved } from "./session.js" */
/** @import { Value } from "./value.js" */
/**
 * @typedef {{sql: string, args?: Value[]}} Statement
 * @typedef {{name: string, id?: string}} Database A database that is created again has another id.
 */

// The browser stops to measure requests when it keeps too many.
performance.addEventListener("resourcetimingbufferfull", () => performance.clearResourceTimings());

/** took returns the time in microseconds from the first request after a moment to its answer, without the work of the page. @param {number} began */
export function took(began) {
  const entry = performance.getEntriesByName(new URL(`.${path}`, location.href).href).find((e) => e.startTime >= began);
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

/**
 * openSession returns a session that tells the page if its database or its token is gone.
 * @param {string} name of the database @param {Saved} [saved]
 */
export const openSession = (name, saved) => new Session({
  token, database: name,
  dropped: ({ code }) => dispatchEvent(new Event(code === "DATABASE_REPLACED" ? "newdatabase" : "nodatabase")),
  revoked: ({ message }) => dispatchEvent(new ErrorEvent("revoked", { message })),
}, saved);

/**
 * query executes a statement in a session of its own, and throws its error. Unless the options say otherwise, the statement may
 * only read, and the database and the level are the selected ones.
 * @param {Statement} statement @param {Options & {database?: Database}} [options]
 */
export async function query({ sql, args }, { database: { name, id } = { name: database() }, ...options } = {}) {
  const session = openSession(name, { databaseId: id });
  const result = await session.execute(sql, { readOnly: true, level: level(), ...options, args });
  if (result.error) throw new Failed(result.error);
  return { ...result, database: { name, id: session.databaseId } };
}
