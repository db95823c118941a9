// @ts-check
import { createClient } from "libsql-stateless-easy";
import { batchOf, documentsOf, migration, selectAccounts, statementsOf } from "../contract.mjs";
import { open as openFile } from "./client.mjs";

/** @type {import("../contract.mjs").Open} */
export async function open(target) {
  if (target.path) return openFile(target); // the package has no files
  const db = createClient(target);
  return {
    ...statementsOf((sql, args) => db.execute({ sql, args })),
    ...documentsOf((sql, args) => db.execute({ sql, args })),
    accounts: async () => (await db.execute(selectAccounts)).rows,
    migrate: (version) => db.migrate(migration(version)),
    transaction: async (work) => db.batch(await batchOf(work), "write"),
  };
}
