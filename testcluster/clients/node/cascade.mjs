// @ts-check
// The schema for drizzle-kit. DEFAULT_ROLE is the default of a column, whose change rebuilds the table user.
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";

/** @returns {import("drizzle-orm/sqlite-core").AnySQLiteColumn} */
const userID = () => user.id;

export const user = sqliteTable("user", {
  id: integer().primaryKey(),
  role: text().default(process.env.DEFAULT_ROLE ?? ""),
  boss: integer().references(userID, { onDelete: "cascade" }),
});
export const post = sqliteTable("post", { id: integer().primaryKey(), author: integer().references(userID, { onDelete: "cascade" }) });
export const note = sqliteTable("note", { id: integer().primaryKey(), author: integer().references(userID, { onDelete: "set null" }) });
