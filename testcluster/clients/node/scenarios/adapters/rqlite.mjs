// @ts-check
import { createRequire } from "node:module";
import { batchOf, migration, selectAccounts, statementsOf } from "../contract.mjs";
import { open as openFile } from "./libsql.mjs";

const { DataApiClient } = createRequire(import.meta.url)("rqlite-js");

/** @type {import("../contract.mjs").Open} */
export async function open(target) {
  if (target.path) return openFile(target); // the package has no files
  const db = new DataApiClient(target.url, {
    authentication: { username: "rqlite", password: target.authToken },
    retryableHttpMethods: new Set(["GET"]), // by default it resends a write that may have been executed
  });
  /** @param {unknown[]} statements */
  async function execute(statements) {
    const error = (await db.execute(statements, { transaction: true })).getFirstError();
    if (error) throw error;
  }
  return {
    ...statementsOf((sql, args) => execute([[sql, ...args]])),
    accounts: async () => (await db.query(selectAccounts)).toArray(),
    migrate: (version) => execute(migration(version)),
    transaction: async (work) => execute((await batchOf(work)).map(({ sql, args }) => [sql, ...args])),
  };
}
