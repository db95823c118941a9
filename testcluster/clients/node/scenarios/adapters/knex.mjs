// @ts-check
import { createRequire } from "node:module";
import knex from "knex";
import * as sqlite3 from "../sqlite3.mjs";

/** @typedef {import("knex").Knex} Knex */

const Libsql = createRequire(import.meta.url)("@libsql/knex-libsql");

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
export async function open({ address, path }) {
  const client = path ? class extends Libsql { _driver() { return sqlite3; } } : Libsql;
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
