// @ts-check
// The schema that drizzle-kit pushes.
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";

export const kit = sqliteTable("kit", { id: integer().primaryKey(), name: text().unique() });
