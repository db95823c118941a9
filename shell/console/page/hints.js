// @ts-check
// What the user can do about an error. The suggestions are those of the shell, and a test compares the two.

import { columnNames, functionNames } from "./schema.js";
import { tokens } from "./split.js";
import { keywords } from "./words.js";

/** @import { Failure } from "./session.js" */

/** advice contains the hint for each code of an error. */
const advice = new Map([
  ["SQLITE_BUSY", "nothing was executed, and the statement can be retried"],
  ["SQLITE_BUSY_SNAPSHOT", "the transaction was rolled back: run ROLLBACK unless this was its COMMIT, and retry it from its beginning"],
  ["SQLITE_READONLY", "writes need the switch read-only to be off, and a user with the role write"],
  ["NO_QUORUM", "nothing was executed; the overview shows which nodes are reachable, and reads at level local still work"],
  ["OUTCOME_UNKNOWN", "the write may have been executed, or may still be: retry it only if a unique key prevents a duplicate"],
  ["RESPONSE_TOO_LARGE", "the statement was executed, and only its rows are missing: do not retry it"],
  ["STALE", "this node has not applied all that the page has seen; try again, or read older data at level local"],
  ["SQLITE_TOOBIG", "split the statement into smaller ones"],
  ["SQLITE_FULL", "nothing was executed; free space on the disks, or delete rows while their reserve lasts"],
  ["SQLITE_INTERRUPT", "the statement was cancelled and changed nothing"],
  ["SHUTTING_DOWN", "the node cannot serve this request now; try again later or on another node"],
]);

/** equivalents are what SQLite has instead of the functions and tables of other databases. */
const equivalents = new Map(Object.entries({
  now: "CURRENT_TIMESTAMP", getdate: "CURRENT_TIMESTAMP", nvl: "ifnull", len: "length", version: "sqlite_version",
  tables: "sqlite_schema", pg_tables: "sqlite_schema", columns: "pragma_table_info",
}));

/** distance counts the inserted, deleted, changed and swapped characters between two words. @param {string} a @param {string} b */
function distance(a, b) {
  const rows = [Array.from({ length: b.length + 1 }, (_, j) => j)];
  for (let i = 1; i <= a.length; i++) {
    const row = (rows[i] = [i]);
    for (let j = 1; j <= b.length; j++) {
      const swapped = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1] ? rows[i - 2][j - 2] + 1 : Infinity;
      row[j] = Math.min(rows[i - 1][j] + 1, row[j - 1] + 1, rows[i - 1][j - 1] + Number(a[i - 1] !== b[j - 1]), swapped);
    }
  }
  return rows[a.length][b.length];
}

/** nearest returns the most similar candidate, or undefined if none is similar. @param {string} word in lower case @param {string[]} candidates */
function nearest(word, candidates) {
  let best, least = Math.max(1, Math.floor((word.length + 1) / 3)) + 1;
  for (const candidate of candidates) {
    if (Math.abs(candidate.length - word.length) > least) continue;
    const d = distance(word, candidate.toLowerCase());
    if (d < least || (d === least && best && best.length !== word.length && candidate.length === word.length)) [best, least] = [candidate, d];
  }
  return best;
}

/** unquoted returns a name in lower case and without its quotes. @param {string} name */
export const unquoted = (name) => name.replace(/^["`[]|["`\]]$/g, "").toLowerCase();

/** nearestColumn returns the most similar column as TABLE.COLUMN. @param {string} name @param {string[][]} pairs of table and column */
function nearestColumn(name, pairs) {
  const near = nearest(name, pairs.map(([, column]) => column));
  return pairs.find(([, column]) => column === near)?.join(".");
}

/**
 * meant returns the name that the user may have meant instead of the one in a message of SQLite. It prefers the columns
 * of the tables that the statement names.
 * @param {string} message @param {string} sql
 */
async function meant(message, sql) {
  const word = message.match(/^near "(.+)": syntax error$/)?.[1].toLowerCase();
  if (word) {
    const near = (word.length > 2 && keywords.find((k) => k.startsWith(word.toUpperCase()))) || nearest(word, keywords);
    return near === word.toUpperCase() ? undefined : near;
  }
  const [, kind = "column", full] = message.match(/^(?:no such (column|table|view|function):|table \S+ has no column named|ambiguous column name:) (.+)$/) ?? [];
  if (!full) return undefined;
  const name = full.slice(full.lastIndexOf(".") + 1).replace(/^["`[']+|["`\]']+$/g, "").toLowerCase();
  if (kind === "function") return equivalents.get(name) ?? nearest(name, await functionNames());
  const pairs = await columnNames();
  if (kind !== "column") return nearest(name, [...new Set(pairs.map(([table]) => table))]) ?? equivalents.get(name);
  const words = new Set(tokens(sql).map(unquoted));
  return nearestColumn(name, pairs.filter(([table]) => words.has(table.toLowerCase()))) ?? nearestColumn(name, pairs);
}

/** hint returns what the user can do about an error, or undefined. @param {Failure} error @param {string} [sql] its statement */
export async function hint({ message, code = "", extended_code: extended = "" }, sql = "") {
  if (code !== "SQLITE_ERROR") return advice.get(extended) ?? advice.get(code);
  const near = await meant(message, sql).catch(() => undefined); // the page shows the error itself also without the schema
  return near && `did you mean ${near}?`;
}
