// @ts-check
// drizzle-kit reads this schema in the version SCHEMA_VERSION.
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { nameColumn } from "../contract.mjs";

const version = Number(process.env.SCHEMA_VERSION ?? 1);

export const account = sqliteTable("account", {
  id: integer().primaryKey(), name: text(nameColumn(version)), balance: integer().default(version),
});
export const entry = sqliteTable("entry", {
  id: integer().primaryKey(), account: integer().references(() => account.id, { onDelete: "cascade" }),
});
