// @ts-check
// The statements with which the page reads and changes a table. Names are quoted, and values are bound.

import { parseFilter } from "./filter.js";
import { affinity, quote } from "./schema.js";
import { parseNumber, realText, text, textOfHex } from "./value.js";

/** @import { Column, Table, Term } from "./schema.js" */
/** @import { Statement } from "./statement.js" */
/** @import { Value } from "./value.js" */
/**
 * @typedef {{table: Table, filters: Map<Column, string>, sort: Term | null}} Selection is the rows that the user has chosen, and their order.
 * @typedef {{after?: Value[], backward?: boolean, skip?: number}} Place is the beginning of a page. after has a value for each term of the order.
 * @typedef {(value: Value) => string} Bind returns the parameter for a value.
 */

/** previewLength is the number of characters or bytes of a value in a page. A value that was cut has one more. */
export const previewLength = 200;
/** Larger values stay on the node: in the form of a row, and as the sort keys of a page. */
const maxValueBytes = 1 << 20, maxSortBytes = 4096;

/** @param {(bind: Bind) => string} write @returns {Statement} */
function statement(write) {
  /** @type {Value[]} */
  const args = [];
  const sql = write((value) => {
    if (value.type === "float" && !Number.isFinite(value.value)) return realText(value.value); // JSON has no infinity
    if (value.type === "text" && value.base64) return `CAST(?${args.push({ type: "blob", base64: value.base64 })} AS TEXT)`;
    return `?${args.push(value)}`;
  });
  return { sql, args };
}

/** field names a column in a SELECT. Without the table, SQLite may take the name of a dropped column for a text. @param {{name: string}} column */
const field = ({ name }) => `t.${quote(name)}`;

/** @param {Term} term */
const collate = ({ collation }) => (collation ? ` COLLATE ${quote(collation)}` : "");

/** @param {string[]} conditions */
const where = (conditions) => (conditions.length ? ` WHERE ${conditions.join(" AND ")}` : "");

/** @param {Term[]} terms */
const orderBy = (terms) => (terms.length ? ` ORDER BY ${terms.map((t) => field(t) + collate(t) + (t.descending ? " DESC" : "")).join(", ")}` : "");

/** @param {Term[]} terms */
const reversed = (terms) => terms.map((t) => ({ ...t, descending: !t.descending }));

/** exact selects a value for decode. A text is sent as hexadecimal digits, because JSON loses bytes that are not UTF-8. @param {string} of @param {number} limit */
const exact = (of, limit) => `CASE WHEN octet_length(${of}) > ${limit} THEN '#' || octet_length(${of}) WHEN typeof(${of}) = 'text' THEN hex(${of}) ELSE ${of} END`;

/** decode returns the value that exact has selected. @param {Value} value @returns {Value} */
export function decode(value) {
  if (value.type !== "text") return value;
  return value.value.startsWith("#") ? { type: "large", bytes: Number(value.value.slice(1)) } : textOfHex(value.value);
}

/** condition returns the SQL of a filter. @param {Column} column @param {string} input @param {Bind} bind */
function condition(column, input, bind) {
  const { operator, value, typed } = parseFilter(column, input);
  const of = field(column);
  if (value.type === "null") return `${of} ${operator} NULL`;
  if (operator === "contains") return `${of} LIKE ${bind(text(`%${typed.replace(/[\\%_]/g, "\\$&")}%`))} ESCAPE '\\'`;
  if (/^[<>]=?$/.test(operator) && affinity(column) === "any" && parseNumber(typed)) {
    // In SQLite every text is greater than every number, also a date than its next year. The + keeps the column from converting the text.
    const asText = `+${of} ${operator} ${bind(text(typed))}`;
    return `iif(typeof(${of}) = 'text' AND ${of} GLOB '[0-9]*', ${asText}, ${of} ${operator} ${bind(value)})`;
  }
  return `${of} ${operator} ${bind(value)}`;
}

/** @param {Selection} selection @param {Bind} bind */
const conditions = ({ filters }, bind) => [...filters].map(([column, typed]) => condition(column, typed, bind));

/** order returns the terms by which a selection is sorted. They end with the key, in a direction that an index provides. @param {Selection} selection */
function order({ table, sort }) {
  if (!sort) return table.key;
  const [first] = table.key, leads = first?.name === sort.name && (first.collation ?? "BINARY") === "BINARY";
  if (leads) return sort.descending === first.descending ? table.key : reversed(table.key);
  return [sort, ...(sort.descending ? reversed(table.key) : table.key)];
}

/**
 * ranges returns the conditions for the rows that follow some values, in their order. Each is one range of an index, also if
 * many rows have the same value. NULL is the smallest value.
 * @param {Term[]} terms @param {number} keyFrom the first term of the key, which is never NULL @param {Value[]} values @param {Bind} bind
 */
function ranges(terms, keyFrom, values, bind) {
  const bound = values.map(bind), compared = (/** @type {number} */ i, /** @type {string} */ operator) => `${field(terms[i])} ${operator} ${bound[i]}${collate(terms[i])}`;
  return terms.map((term, i) => {
    const equal = terms.slice(0, i).map((_, j) => compared(j, "IS"));
    if (values[i].type === "null") return term.descending ? [] : [[...equal, `${field(term)} IS NOT NULL`]];
    const beyond = [...equal, compared(i, term.descending ? "<" : ">")];
    return term.descending && i < keyFrom ? [beyond, [...equal, `${field(term)} IS NULL`]] : [beyond];
  }).reverse().flat();
}

/** page selects the previews of the columns, and then the exact values of the order if the table has a key. @param {Selection} selection @param {Place} place @param {number} limit */
export function page(selection, { after, backward, skip = 0 }, limit) {
  const { table } = selection, terms = backward ? reversed(order(selection)) : order(selection), keyFrom = terms.length - table.key.length;
  const previews = table.columns.map(field).map((c) => `iif(octet_length(${c}) > ${previewLength}, substr(${c}, 1, ${previewLength + 1}), ${c})`);
  const keys = table.key.length ? terms.map((t, i) => exact(field(t), i < keyFrom ? maxSortBytes : maxValueBytes)) : [];
  return statement((bind) => {
    const chosen = conditions(selection, bind);
    const select = (/** @type {string[]} */ range) => `SELECT ${[...previews, ...keys].join(", ")} FROM ${quote(table.name)} t${where([...chosen, ...range])}${orderBy(terms)} LIMIT ${limit}`;
    if (!after) return `${select([])} OFFSET ${skip}`;
    return `${ranges(terms, keyFrom, after, bind).map((range) => `SELECT * FROM (${select(range)})`).join(" UNION ALL ")} LIMIT ${limit}`;
  });
}

/** all selects the rows of a selection, with the columns that the table has by then. @param {Selection} selection */
export const all = (selection) => statement((bind) =>
  `SELECT t.* FROM ${quote(selection.table.name)} t${where(conditions(selection, bind))}${orderBy(order(selection))}`);

/**
 * count selects the number of rows of a selection. If the place has values, the number of rows beyond them follows.
 * @param {Selection} selection @param {Place} place
 */
export function count(selection, { after, backward }) {
  const { table } = selection, terms = backward ? reversed(order(selection)) : order(selection);
  return statement((bind) => {
    const chosen = conditions(selection, bind);
    const select = (/** @type {string[]} */ range) =>
      `(SELECT count(*) FROM ${quote(table.name)} t${where([...chosen, ...range])})`;
    const beyond = after ? ranges(terms, terms.length - table.key.length, after, bind).map(select) : [];
    return `SELECT ${select([])}, ${["0", ...beyond].join(" + ")}`;
  });
}

/** @param {Table} table @param {Value[]} key @param {Bind} bind */
const identify = (table, key, bind) => table.key.map((t, i) => `${quote(t.name)} = ${bind(key[i])}${t.collation === "BINARY" && key[i].type !== "text" ? "" : collate(t)}`);

/** row selects the exact values of one row. @param {Table} table @param {Value[]} key */
export const row = (table, key) => statement((bind) =>
  `SELECT ${table.columns.map((c) => exact(field(c), maxValueBytes)).join(", ")} FROM ${quote(table.name)} t${where(identify(table, key, bind))}`);

/** unchanged matches a row only while it has the values that the user has seen. @param {Table} table @param {Value[]} key @param {Value[]} seen @param {Bind} bind */
function unchanged(table, key, seen, bind) {
  const found = identify(table, key, bind);
  const same = table.columns.flatMap(({ name, generated }, i) => {
    const value = seen[i];
    if (generated || (value.type !== "text" && table.key.some((t) => t.name === name))) return [];
    if (value.type === "large") return `octet_length(${quote(name)}) = ${value.bytes}`;
    return `${quote(name)} IS ${bind(value)}${value.type === "text" ? " COLLATE BINARY" : ""}`;
  });
  return `\nWHERE ${[...found, ...same].join("\n  AND ")}`;
}

/** @param {Table} table @param {Map<Column, Value>} values */
export const insert = (table, values) => statement((bind) => `INSERT INTO ${quote(table.name)} ${values.size
  ? `(${[...values.keys()].map((c) => quote(c.name)).join(", ")})\nVALUES (${[...values.values()].map(bind).join(", ")})` : "DEFAULT VALUES"}`);

/** @param {Table} table @param {Value[]} key @param {Value[]} seen @param {Map<Column, Value>} values */
export const update = (table, key, seen, values) => statement((bind) =>
  `UPDATE ${quote(table.name)}\nSET ${[...values].map(([c, value]) => `${quote(c.name)} = ${bind(value)}`).join(", ")}${unchanged(table, key, seen, bind)}`);

/** @param {Table} table @param {Value[]} key @param {Value[]} seen */
export const remove = (table, key, seen) => statement((bind) => `DELETE FROM ${quote(table.name)}${unchanged(table, key, seen, bind)}`);
