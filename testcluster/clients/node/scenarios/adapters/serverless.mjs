// @ts-check
import { connect } from "@tursodatabase/serverless";
import { script, selectAccounts, statementsOf } from "../contract.mjs";
import { open as openFile } from "./libsql.mjs";

/** @type {import("../contract.mjs").Open} */
export async function open(target) {
  if (target.path) return openFile(target); // the package has no files
  const db = connect(target), prepared = new Map();
  const statements = statementsOf(async (sql, args) => {
    if (!prepared.has(sql)) prepared.set(sql, await db.prepare(sql));
    await prepared.get(sql).run(args);
  });
  return {
    ...statements,
    accounts: async () => (await db.prepare(selectAccounts)).all(),
    migrate: (version) => db.exec(script(version).join(";")),
    transaction: (work) => db.transaction(() => work(statements))(),
  };
}
