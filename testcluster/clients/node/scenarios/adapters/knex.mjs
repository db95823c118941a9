// @ts-check
import { createRequire } from "node:module";
import knex from "knex";
import Database from "libsql";
import * as sqlite3 from "../sqlite3.mjs";

/** @typedef {import("knex").Knex} Knex */

const Libsql = createRequire(import.meta.url)("@libsql/knex-libsql");
const BetterSqlite = createRequire(import.meta.url)("knex/lib/dialects/better-sqlite3/index.js");

/** withLibsql puts the package libsql in the place of better-sqlite3. @param {string} url @param {object} options */
const withLibsql = (url, options) => class extends BetterSqlite {
  _driver() { return Database; }
  async acquireRawConnection() {
    const db = new Database(url, options);
    if (url.startsWith("file:")) db.exec("PRAGMA foreign_keys=off"); // or a rebuild would delete the child rows
    return db;
  }
};

/** @type {((db: Knex) => Promise<unknown>)[]} */
const migrations = [
  (db) => db.schema.createTable("account", (t) => {
    t.increments();
    t.text("name");
    t.integer("balance").defaultTo(1);
  }).createTable("entry", (t) => {
    t.increments();
    t.integer("account").references("account.id").onDelete("CASCADE");
  }),
  (db) => db.schema.alterTable("account", (t) => t.integer("balance").defaultTo(2).alter()),
  (db) => db.schema.alterTable("account", (t) => {
    t.renameColumn("name", "title");
    t.integer("balance").defaultTo(3).alter();
  }),
];

/** @param {Knex} db @returns {import("../contract.mjs").Statements} */
const statements = (db) => ({
  add: (id, amount) => db("account").where({ id }).increment("balance", amount),
  log: (id) => db("entry").insert({ id, account: 1 }),
});

/** @type {import("../contract.mjs").Open} */
export async function open({ address, path, url, authToken, variant }) {
  const own = path ? class extends Libsql { _driver() { return sqlite3; } } : Libsql;
  const client = variant === "libsql" ? withLibsql(url, { authToken }) : own;
  const db = knex({ client, connection: { filename: address }, useNullAsDefault: true });
  /** @type {import("knex").Knex.MigrationSource<number>} */
  const migrationSource = {
    getMigrations: async () => [1, 2, 3],
    getMigrationName: String,
    // After a migration outside of a transaction, Knex restores the pragma that it has found.
    getMigration: async (i) => ({ up: migrations[i - 1], down: async () => {}, config: { transaction: i !== 2 } }),
  };
  return {
    ...statements(db),
    accounts: () => db("account").orderBy("id"),
    migrate: () => db.migrate.up({ migrationSource }),
    transaction: (work) => db.transaction((tx) => work(statements(tx))),
  };
}
