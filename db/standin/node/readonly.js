"use strict";
const { failure } = require("./errors.js");
const { follow } = require("./syntax.js");

/** @import { Call } from "./session.js" */
/** @import { Result } from "./stream.js" */
/** @typedef {(call: Call, isOpen: boolean) => Promise<Result>} Send */

const BEGIN = "BEGIN TRANSACTION READONLY";
const REMEMBERED_TEXTS = 1000;

/** ReadOnly sends the calls of a session that must not write. Its transactions read a snapshot, and take no lock. */
class ReadOnly {
  /** The texts of which the server has said that they do not write. @type {Set<string>} */
  #reads = new Set();
  /** The levels of the transaction, as the program sees them. @type {(string | undefined)[]} */
  #levels = [];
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
    const part = call.parts.length === 1 ? call.parts[0] : { sql: "", verb: "" }, { verb } = part;
    const instead = (/** @type {string} */ sql) => this.#send({ ...call, stmt: { sql } }, isOpen);
    if (!isOpen) this.#levels = [];
    const staysOpen = follow(this.#levels, part);
    if (verb === "begin") return instead(BEGIN);
    if (verb === "savepoint" && !isOpen) {
      const begun = await instead(BEGIN);
      return begun.error ? begun : this.#send(call, true);
    }
    if (verb === "release" && isOpen && !staysOpen) return instead("COMMIT");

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
