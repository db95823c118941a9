"use strict";

/** The result codes of SQLite, in the order of their numbers. */
const CODES = `OK ERROR INTERNAL PERM ABORT BUSY LOCKED NOMEM READONLY INTERRUPT IOERR CORRUPT NOTFOUND FULL CANTOPEN
  PROTOCOL EMPTY SCHEMA TOOBIG CONSTRAINT MISMATCH MISUSE NOLFS AUTH FORMAT RANGE NOTADB`.split(/\s+/);

/** SqliteError has the form of the errors of sqlite3. A code that SQLite lacks has the number of SQLITE_ERROR. */
class SqliteError extends Error {
  /** @param {{code: string, message: string, extended_code?: string}} failure @param {unknown} [cause] */
  constructor({ code, message, extended_code }, cause) {
    super(`${code}: ${message}`, cause ? { cause } : {});
    this.code = code;
    this.errno = Math.max(1, CODES.indexOf(code.replace("SQLITE_", "")));
    this.extendedCode = extended_code ?? code;
  }
}

/** @param {string} code @param {string} message @param {unknown} [cause] */
const failure = (code, message, cause) => new SqliteError({ code, message }, cause);

/** @param {string} what @param {string} remedy */
const unsupported = (what, remedy) => failure("SQLITE_MISUSE", `rsqld does not support ${what}: ${remedy}`);

exports.CODES = CODES;
exports.SqliteError = SqliteError;
exports.failure = failure;
exports.unsupported = unsupported;
