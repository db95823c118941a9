// @ts-check
import { createClient } from "@libsql/client";
import { documentsOf, migration, selectAccounts, statementsOf } from "../contract.mjs";

/** @type {import("../contract.mjs").Open} */
export async function open({ url, authToken }) {
  const db = createClient({ url, authToken });
  return {
    ...statementsOf((sql, args) => db.execute(sql, args)),
    ...documentsOf((sql, args) => db.execute(sql, args)),
    accounts: async () => (await db.execute(selectAccounts)).rows,
    migrate: (version) => db.migrate(migration(version)),
    async transaction(work) {
      const tx = await db.transaction("write");
      try {
        await work(statementsOf((sql, args) => tx.execute({ sql, args })));
        await tx.commit();
      } finally {
        tx.close();
      }
    },
  };
}
