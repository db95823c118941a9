// @ts-check
import { join, relative } from "node:path";
import { eq, sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/libsql";
import { migrate } from "drizzle-orm/libsql/migrator";
import { blob, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { converse, second } from "../terminal.mjs";
import { account, entry } from "./drizzle-schema.mjs";

const document = sqliteTable("document", {
  id: integer().primaryKey(), label: text().$type(), body: text(), data: blob({ mode: "buffer" }),
});

/** kit runs drizzle-kit, whose exit code does not report errors. @param {number} version @param {string[]} args */
async function kit(version, ...args) {
  args.push("--dialect=sqlite", "--schema=scenarios/adapters/drizzle-schema.mjs");
  const answers = { "rename column": second };
  const env = { SCHEMA_VERSION: String(version) };
  const { output } = await converse(["node_modules/drizzle-kit/bin.cjs", ...args], env, answers);
  if (!/Changes applied|Your SQL migration file/.test(output)) throw new Error(output);
}

/** @param {Pick<ReturnType<typeof drizzle>, "update" | "insert">} db @returns {import("../contract.mjs").Statements} */
const statements = (db) => ({
  add: (id, amount) => db.update(account).set({ balance: sql`balance + ${amount}` }).where(eq(account.id, id)),
  log: (id) => db.insert(entry).values({ id, account: 1 }),
});

/** @type {import("../contract.mjs").Open} */
export async function open({ address, path, dir, variant }) {
  const db = drizzle(address);
  return {
    ...statements(db),
    accounts: () => db.select({ balance: account.balance }).from(account).orderBy(account.id),
    store: (values) => db.insert(document).values(values),
    documents: (label) => db.select().from(document).where(eq(document.label, label)).orderBy(document.id),
    transaction: (work) => db.transaction((tx) => work(statements(tx))),
    async migrate(version) {
      if (variant === "push") return kit(version, "push", `--url=${address}`);
      const migrationsFolder = relative(".", join(dir, "migrations")); // drizzle-kit takes no absolute path
      if (path) await kit(version, "generate", `--out=${migrationsFolder}`);
      await migrate(db, { migrationsFolder });
    },
  };
}
