// @ts-check
import Database from "libsql";
import { script, selectAccounts, statementsOf } from "../contract.mjs";

/** @type {import("../contract.mjs").Open} */
export async function open({ url, authToken, variant }) {
  const db = new Database(url, /** @type {object} */ ({ authToken })), prepared = new Map();
  const statements = statementsOf((sql, args) => {
    if (variant !== "cache" || !prepared.has(sql)) prepared.set(sql, db.prepare(sql));
    prepared.get(sql).run(args);
  });
  return {
    ...statements,
    accounts: async () => db.prepare(selectAccounts).all(),
    migrate: async (version) => db.exec(script(version).join(";")),
    async transaction(work) { // db.transaction() sends the same, but cannot wait for a promise
      db.exec("BEGIN");
      try {
        await work(statements);
        db.exec("COMMIT");
      } catch (error) {
        db.exec("ROLLBACK");
        throw error;
      }
    },
  };
}
