// @ts-check
// What the database says about its tables.

import { Failed, query } from "./statement.js";
import { show, text } from "./value.js";

/**
 * @typedef {{name: string, kind: string, withoutRowid: boolean, database: import("./statement.js").Database}} Entry kind is table, view or virtual.
 * @typedef {{name: string, type: string, notNull: boolean, initial: string, primary: number, generated: boolean}} Column
 *   initial is the text of the default, and primary the position in the primary key, or 0.
 * @typedef {{name: string, descending: boolean, collation?: string}} Term is a column by which rows are ordered.
 * @typedef {{name: string, unique: boolean, partial: boolean, origin: string, terms: Term[]}} Index
 * @typedef {{from: string[], table: string, to: string[], onUpdate: string, onDelete: string}} Reference
 * @typedef {Entry & {columns: Column[], indexes: Index[], references: Reference[], definitions: string[], key: Term[]}} Table
 *   key identifies a row and is never NULL. It is empty if there is no such key, as in a view.
 */

/** @param {string} name */
export const quote = (name) => `"${name.replaceAll('"', '""')}"`;

/** textsOf returns rows as texts. NULL is empty. @param {{rows: import("./value.js").Value[][]}} result */
const textsOf = ({ rows }) => rows.map((row) => row.map((v) => (v.type === "null" ? "" : show(v))));

/** texts returns the rows of a query as texts. @param {string} sql @param {string[]} args */
const texts = async (sql, ...args) => textsOf(await query({ sql, args: args.map(text) }));

/** groups joins the rows that have the same first value. @param {string[][]} rows */
const groups = (rows) => [...Map.groupBy(rows, (row) => row[0]).values()];

// pragma_table_list also has the tables with the state of the cluster, and sqlite_schema does not.
const listed = "l.schema = 'main' and l.name in (select name from sqlite_schema) and l.type <> 'shadow' and l.name not like 'sqlite\\_%' escape '\\'";

/** entries returns the tables and views. @returns {Promise<Entry[]>} */
export async function entries() {
  const result = await query({ sql: `select l.name, l.type, l.wr from builtin.pragma_table_list l where ${listed} order by l.name collate nocase` });
  return textsOf(result).map(([name, kind, wr]) => ({ name, kind, withoutRowid: wr === "1", database: result.database }));
}

/** columnNames returns pairs of a table and a column. */
export async function columnNames() {
  const read = (/** @type {string} */ only) => texts(`select l.name, c.name from builtin.pragma_table_list l join builtin.pragma_table_info(l.name) c where ${listed} ${only} order by l.name, c.cid`);
  try {
    return await read("");
  } catch (error) {
    if (!(error instanceof Failed)) throw error;
    return read("and l.type = 'table'"); // a view refers to a table that is gone
  }
}

export const functionNames = async () => (await texts("select distinct name from builtin.pragma_function_list order by name")).flat();

/** definitions returns the CREATE statements of a table, its indexes and its triggers. @param {string} name */
export const definitions = async (name) => (await texts("select sql from sqlite_schema where tbl_name = ? collate nocase and sql is not null order by rowid", name)).flat();

/** describe reads the structure of a table. @param {Entry} entry @returns {Promise<Table>} */
export async function describe(entry) {
  const [columnRows, indexRows, referenceRows, created] = await Promise.all([
    texts(`select name, type, "notnull", dflt_value, pk, hidden from builtin.pragma_table_xinfo(?) where hidden <> 1 order by cid`, entry.name),
    texts(`select l.name, l."unique", l.partial, l.origin, iif(x.cid = -2, '(expression)', x.name), x."desc", x.coll
      from builtin.pragma_index_list(?) l join builtin.pragma_index_xinfo(l.name) x where x.key order by l.name, x.seqno`, entry.name),
    texts(`select id, "table", on_update, on_delete, "from", "to" from builtin.pragma_foreign_key_list(?) order by id, seq`, entry.name),
    definitions(entry.name),
  ]);
  const columns = columnRows.map(([name, type, notNull, initial, primary, hidden]) => ({ name, type, notNull: notNull === "1", initial, primary: Number(primary), generated: hidden !== "0" }));
  const indexes = groups(indexRows).map((rows) => {
    const [name, unique, partial, origin] = rows[0];
    return { name, unique: unique === "1", partial: partial === "1", origin, terms: rows.map((r) => ({ name: r[4], descending: r[5] === "1", collation: r[6] })) };
  });
  const references = groups(referenceRows).map((rows) => {
    const [, table, onUpdate, onDelete] = rows[0];
    return { table, onUpdate, onDelete, from: rows.map((r) => r[4]), to: rows.map((r) => r[5]).filter(Boolean) };
  });
  return { ...entry, columns, indexes, references, definitions: created, key: keyOf(entry, columns, indexes) };
}

/** keyOf returns the order in which a table stores its rows. @param {Entry} entry @param {Column[]} columns @param {Index[]} indexes @returns {Term[]} */
function keyOf(entry, columns, indexes) {
  if (entry.kind === "view") return [];
  const index = indexes.find((i) => i.origin === "pk"), primary = columns.filter((c) => c.primary);
  if (entry.withoutRowid) return index?.terms ?? [];
  if (primary.length === 1 && !index) return [{ name: primary[0].name, descending: false }]; // INTEGER PRIMARY KEY
  const rowid = ["rowid", "_rowid_", "oid"].find((name) => !columns.some((c) => c.name.toLowerCase() === name));
  if (rowid) return [{ name: rowid, descending: false }];
  return index && primary.every((c) => c.notNull) ? index.terms : [];
}

/** affinity returns what a column prefers to store (sqlite.org/datatype3.html). @param {Column} column */
export function affinity({ type }) {
  if (/INT/i.test(type)) return "number";
  if (/CHAR|CLOB|TEXT/i.test(type)) return "text";
  if (/BLOB/i.test(type)) return "blob";
  return /REAL|FLOA|DOUB|DEC|NUM|BOOL|MONEY/i.test(type) ? "number" : "any"; // other types, such as DATE, often hold texts
}

/** convertsNumbers reports whether a column stores a text that looks like a number as this number. @param {Column} column */
export const convertsNumbers = (column) => !/^(ANY)?$/i.test(column.type) && ["number", "any"].includes(affinity(column));

/** sizes counts the rows of tables, but no more than limit in each. @param {string[]} names @param {number} limit */
export async function sizes(names, limit) {
  const counts = [], together = 200;
  for (let i = 0; i < names.length; i += together) {
    const [row] = await texts(`select ${names.slice(i, i + together).map((name) => `(select count(*) from (select 1 from ${quote(name)} limit ${limit}))`)}`);
    counts.push(...row.map(Number));
  }
  return counts;
}
