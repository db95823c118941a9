// @ts-check
import { LibsqlDialect } from "@libsql/kysely-libsql";
import { Kysely, Migrator, sql } from "kysely";
import { migration } from "../contract.mjs";

/** @param {Kysely<any>} db @returns {import("../contract.mjs").Statements} */
const statements = (db) => ({
  add: (id, by) => db.updateTable("account").set("balance", sql`balance + ${by}`).where("id", "=", id).execute(),
  log: (id) => db.insertInto("entry").values({ id, account: 1 }).execute(),
});

/** Kysely cannot change a column of SQLite. @param {number} version @returns {import("kysely").Migration} */
const rebuild = (version) => ({
  async up(db) {
    for (const text of ["PRAGMA foreign_keys=off", ...migration(version), "PRAGMA foreign_keys=on"]) {
      await sql.raw(text).execute(db);
    }
  },
});

/** @type {import("../contract.mjs").Open} */
export async function open({ url, authToken }) {
  /** @type {Kysely<any>} */
  const db = new Kysely({ dialect: new LibsqlDialect({ url, authToken }) });
  const provider = { getMigrations: async () => ({ 1: rebuild(1), 2: rebuild(2), 3: rebuild(3) }) };
  return {
    ...statements(db),
    accounts: () => db.selectFrom("account").selectAll().orderBy("id").execute(),
    transaction: (work) => db.transaction().execute((tx) => work(statements(tx))),
    async migrate() {
      const { error } = await new Migrator({ db, provider }).migrateUp();
      if (error) throw error;
    },
  };
}
