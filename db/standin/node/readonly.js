"use strict";
const { failure } = require("./errors.js");

/** @import { Call } from "./session.js" */
/** @import { Result } from "./stream.js" */
/** @typedef {(call: Call, isOpen: boolean) => Promise<Result>} Send */

const BEGIN = "BEGIN TRANSACTION READONLY";
const REMEMBERED_TEXTS = 1000;

/** ReadOnly sends the calls of a session that must not write. Its transactions read a snapshot, and take no lock. */
class ReadOnly {
  /** The texts of which the server has said that they do not write. @type {Set<string>} */
  #reads = new Set();
  /** The savepoints of a transaction that the first of them has begun. @type {(string | undefined)[]} */
  #savepoints = [];
  #send;

  /** @param {Send} send */
  constructor(send) { this.#send = send; }

  /** request sends the statements of a script one by one, because the server describes only one. @type {Send} */
  async request(call, isOpen) {
    if (call.type === "describe") return this.#send(call, isOpen);
    if (call.type === "execute") return this.#statement(call, isOpen);
    for (const part of call.parts) {
      const result = await this.#statement({ type: "execute", stmt: { sql: part.sql }, parts: [part] }, isOpen);
      isOpen = result.isOpen ?? isOpen;
      if (result.error) return { error: result.error, isOpen: isOpen ? result.isOpen : false };
    }
    return { isOpen };
  }

  /** @type {Send} */
  async #statement(call, isOpen) {
    const { verb, name } = call.parts.length === 1 ? call.parts[0] : { verb: "", name: "" };
    const instead = (/** @type {string} */ sql) => this.#send({ ...call, stmt: { sql } }, isOpen);
    if (!isOpen) this.#savepoints = [];
    if (verb === "begin") return instead(BEGIN);
    if (verb === "savepoint" && (!isOpen || this.#savepoints.length > 0)) {
      const begun = isOpen ? {} : await instead(BEGIN);
      if (begun.error) return begun;
      this.#savepoints.push(name);
      return this.#send(call, true);
    }
    const level = this.#savepoints.lastIndexOf(name);
    if (verb === "release" && level === 0) return instead("COMMIT");
    if (verb === "release" && level > 0) this.#savepoints.length = level;
    if (verb === "rollback to" && level >= 0) this.#savepoints.length = level + 1;

    if (!this.#reads.has(call.stmt.sql)) {
      const { error, isReadOnly } = await this.#send({ type: "describe", stmt: call.stmt, parts: [] }, isOpen);
      if (error) return { error };
      if (!isReadOnly) return { error: failure("SQLITE_READONLY", "attempt to write a readonly database") };
      if (this.#reads.size === REMEMBERED_TEXTS) this.#reads.clear();
      this.#reads.add(call.stmt.sql);
    }
    return this.#send(call, isOpen);
  }
}

exports.ReadOnly = ReadOnly;
