// @ts-check
import assert from "node:assert/strict";
import { LibsqlDialect } from "@libsql/kysely-libsql";
import { dialect } from "@rsqld/sqlite3/kysely";
import { Kysely, sql } from "kysely";
import { Migrator } from "kysely/migration";
import { migration } from "../contract.mjs";

/** @param {Kysely<any>} db @returns {import("../contract.mjs").Statements} */
const statements = (db) => ({
  add: (id, by) => db.updateTable("account").set("balance", sql`balance + ${by}`).where("id", "=", id).execute(),
  log: (id) => db.insertInto("entry").values({ id, account: 1 }).execute(),
});

/** @param {Kysely<any>} db @param {string[]} texts */
async function run(db, ...texts) {
  for (const text of texts) await sql.raw(text).execute(db);
}

/**
 * Kysely cannot change a column of SQLite, and its Migrator begins no transaction. A file needs the pragma. The cluster
 * refuses it, because it would end with its stream, and refuses a rebuild that is no transaction.
 * @param {number} version @param {boolean} isRemote @returns {import("kysely/migration").Migration}
 */
const rebuild = (version, isRemote) => ({
  async up(db) {
    if (isRemote && version === 2) {
      await assert.rejects(run(db, "PRAGMA foreign_keys=off"), /no write follows/);
      await assert.rejects(run(db, ...migration(version)), /have lost their parents/);
      await run(db, "DROP TABLE rebuilt");
    }
    // This is the form of docs/clients.md, which is the same for a file and the cluster.
    const unlessRefused = (/** @type {Error} */ error) => {
      if (!error.message.includes("no write follows")) throw error;
    };
    await run(db, "PRAGMA foreign_keys=off").catch(unlessRefused);
    await db.transaction().execute((tx) => run(tx, ...migration(version)));
    await run(db, "PRAGMA foreign_keys=on").catch(unlessRefused);
  },
});

/** With rsqld's own dialect, the pragma lasts, so the usual form works. @param {number} version */
const usualRebuild = (version) => ({
  up: (/** @type {Kysely<any>} */ db) =>
    run(db, "PRAGMA foreign_keys=off", ...migration(version), "PRAGMA foreign_keys=on"),
});

/** @type {import("../contract.mjs").Open} */
export async function open({ url, authToken, address, path, variant }) {
  const isOwn = variant === "rsqld";
  const chosen = isOwn && !path ? dialect({ url: address }) : new LibsqlDialect({ url, authToken });
  /** @type {Kysely<any>} */
  const db = new Kysely({ dialect: chosen });
  const migrations = Object.fromEntries([1, 2, 3].map((v) => [v, isOwn ? usualRebuild(v) : rebuild(v, !path)]));
  const provider = { getMigrations: async () => migrations };
  return {
    ...statements(db),
    accounts: () => db.selectFrom("account").selectAll().orderBy("id").execute(),
    store: (document) => db.insertInto("document").values(document).execute(),
    documents: (label) => db.selectFrom("document").selectAll().where("label", "=", label).orderBy("id").execute(),
    transaction: (work) => db.transaction().execute((tx) => work(statements(tx))),
    async migrate() {
      const { error } = await new Migrator({ db, provider }).migrateUp();
      if (error) throw error;
    },
  };
}
