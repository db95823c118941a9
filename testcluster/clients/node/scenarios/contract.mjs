// @ts-check
// What an adapter provides. Each one uses its package as an application would, on these tables:
//
//   account(id, name, balance DEFAULT 1)    entry(id, account REFERENCES account ON DELETE CASCADE)
//
// Version 2 of the schema changes the default to 2. Version 3 changes it to 3, and renames name to title.
// The scenarios add a table that no migration knows:
//
//   document(id, label TEXT, body TEXT, data BLOB)

import { createHash } from "node:crypto";

/**
 * @typedef {object} Target A file, or a database of the cluster.
 * @property {string} url
 * @property {string} [user]
 * @property {string} [authToken]
 * @property {string} address The URL with the token.
 * @property {string} [path] Only a file has one.
 * @property {string} dir For generated files. The file has migrated before the cluster does.
 * @property {string} variant The rest of the client's name, after the name of its adapter.
 *
 * @typedef {object} Statements
 * @property {(id: number, amount: number) => unknown} add Changes a balance.
 * @property {(id: number) => unknown} log Inserts an entry for account 1.
 *
 * @typedef {object} Document
 * @property {string | number} label
 * @property {string} body
 * @property {any} data A blob, in the type that the package returns or takes.
 *
 * @typedef {object} Connection
 * @property {(work: (tx: Statements) => Promise<void>) => Promise<unknown>} transaction
 * @property {() => Promise<any[]>} accounts Reads the rows in the order of their ids.
 * @property {(document: Document) => Promise<unknown>} store Inserts a row, whose id the database chooses.
 * @property {(label: string | number) => Promise<any[]>} documents Reads those with a label, in the order of their ids.
 * @property {(version: number) => Promise<unknown>} migrate
 *
 * @typedef {(target: Target) => Promise<Statements & Connection>} Open
 */

export const nameColumn = (/** @type {number} */ version) => (version < 3 ? "name" : "title");

/** digest stands for the content of documents. @param {{body: string, data: any}[]} documents */
export function digest(documents) {
  const hash = createHash("sha256");
  for (const { body, data } of documents) hash.update(body).update(new Uint8Array(data));
  return `${documents.length} rows, ${hash.digest("hex")}`;
}

// The rest is for packages that take plain SQL.

export const selectAccounts = "SELECT id, balance FROM account ORDER BY id";

/** @param {(sql: string, args: number[]) => unknown} execute @returns {Statements} */
export const statementsOf = (execute) => ({
  add: (id, amount) => execute("UPDATE account SET balance = balance + ? WHERE id = ?", [amount, id]),
  log: (id) => execute("INSERT INTO entry VALUES (?, 1)", [id]),
});

/**
 * @param {(sql: string, args: any[]) => Promise<{rows: any[]}>} execute
 * @returns {Pick<Connection, "store" | "documents">}
 */
export const documentsOf = (execute) => ({
  store: ({ label, body, data }) => execute("INSERT INTO document VALUES (NULL, ?, ?, ?)", [label, body, data]),
  documents: async (label) => (await execute("SELECT * FROM document WHERE label = ? ORDER BY id", [label])).rows,
});

/** batchOf collects a transaction for a package that sends it at once. @param {(tx: Statements) => unknown} work */
export async function batchOf(work) {
  /** @type {{sql: string, args: number[]}[]} */
  const batch = [];
  await work(statementsOf((sql, args) => batch.push({ sql, args })));
  return batch;
}

/** @param {number} version */
export function migration(version) {
  const columns = `id INTEGER PRIMARY KEY, ${nameColumn(version)} TEXT, balance INTEGER DEFAULT ${version}`;
  if (version === 1) {
    return [`CREATE TABLE account(${columns})`,
      "CREATE TABLE entry(id INTEGER PRIMARY KEY, account INTEGER REFERENCES account(id) ON DELETE CASCADE)"];
  }
  return [`CREATE TABLE rebuilt(${columns})`, "INSERT INTO rebuilt SELECT * FROM account", "DROP TABLE account",
    "ALTER TABLE rebuilt RENAME TO account"];
}
