// @ts-check
// The view Activity: what sessions wait for, and which statements and databases take the time.

import { database, request } from "./api.js";
import { isAdmin } from "./databases.js";
import { byId, fill, html } from "./dom.js";

/** @typedef {Record<string, string | number | null>} Row */
/** @typedef {() => Promise<{id: number, name: string}[]>} Members */

/**
 * @typedef {object} List
 * @property {string} name of the route, and of the rows in its answer
 * @property {string} title
 * @property {string} columns
 * @property {string} [query]
 * @property {(row: Row) => number} rank puts rows first. One for a node that has not answered must not be cut off.
 */

const maxRows = 50, patience = 15_000;

/** @type {List["rank"]} */
const silentFirst = (row) => Number(String(row.statement).startsWith("-- "));

/** @type {List[]} */
const lists = [
  { name: "sessions", title: "Sessions", rank: (row) => (!row.id ? 3 : row.waits_for ? 2 : row.statement ? 1 : 0),
    columns: "id client node database state statement progress waits_for blocked_by blocker_statement" },
  { name: "statements", title: "Statements of the last 5 minutes", query: "?since=5m", rank: silentFirst,
    columns: "statement database node seconds count longest waited rows scanned errors" },
  { name: "plans", title: "Their query plans", query: "?since=5m", rank: silentFirst,
    columns: "statement database scanned plan" },
  { name: "databases", title: "Databases since the nodes started", rank: (row) => Number(row.seconds),
    columns: "name reads writes seconds" },
];

/** @param {Row} row @param {string} column */
function cell(row, column) {
  const value = row[column];
  if (typeof value !== "number") return html("td", { class: /statement|plan/.test(column) && "long" }, value);
  const digits = /seconds|longest|waited/.test(column) ? 3 : 0;
  return html("td", { class: "integer" }, value.toLocaleString("en", { minimumFractionDigits: digits }));
}

/** @param {List} list @param {Members} members */
async function table({ name, title, columns, query = "", rank }, members) {
  if (name !== "databases" && !isAdmin()) return html("p", { class: "quiet" }, "This list needs the role admin.");
  const options = { headers: { "x-namespace": database() }, signal: AbortSignal.timeout(patience) };
  /** @type {Row[] | null} */
  const rows = (await (await request(`/v1/${name}${query}`, options)).json())[name];
  if (!rows?.length) return html("p", { class: "quiet" }, "None.");
  if (name === "sessions") { // they have the id of their node, and the other lists have its name
    const known = await members();
    for (const row of rows) row.node = known.find(({ id }) => id === row.node)?.name ?? String(row.node);
  }
  const names = columns.split(" "), shown = rows.toSorted((a, b) => rank(b) - rank(a)).slice(0, maxRows);
  const head = names.map((n) => html("th", { class: typeof rows[0][n] === "number" && "number" }, n.replace("_", " ")));
  return [
    html("div", { class: "scroll", tabindex: 0, role: "group", "aria-label": title }, html("table", {},
      html("thead", {}, html("tr", {}, head)),
      html("tbody", {}, shown.map((row) => html("tr", {}, names.map((n) => cell(row, n))))))),
    rows.length > maxRows && html("p", { class: "quiet" }, `The first ${maxRows} of ${rows.length}.`),
  ];
}

/** show asks for all lists. Each appears when it arrives. @param {Members} members */
export function show(members) {
  byId("ask").onclick = () => show(members);
  fill(byId("asked"), `As of ${new Date().toLocaleTimeString()}`);
  fill(byId("lists"), lists.map((list) => {
    const body = html("div", { id: `list-${list.name}` }, "Loading …");
    table(list, members).catch((error) => html("p", { role: "alert" }, error.message)).then((content) => fill(body, content));
    return [html("h3", {}, list.title), body];
  }));
}
