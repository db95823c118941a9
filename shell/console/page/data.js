// @ts-check
// The view of the data: the list of tables, and the rows or the structure of one.

import { database, request } from "./api.js";
import { byId, fill, html, set, tableLink, write } from "./dom.js";
import { refill } from "./focus.js";
import { Grid } from "./grid.js";
import { keep, kept } from "./kept.js";
import { failure } from "./results.js";
import { definitions, describe, entries, sizes } from "./schema.js";
import { source, structure } from "./structure.js";

/** @import { Entry, Table } from "./schema.js" */

/** maxCounted is the number of rows up to which the list counts a table that is not open. */
const maxCounted = 10_000;

/** @type {{grid: Grid, description: string} | undefined} */
let open;
let turn = 0; // the answers of earlier calls of show are dropped

/**
 * show shows the table with a name, or else the one from before, or the first. Each table keeps its filters and page.
 * @param {string} [name]
 */
export async function show(name) {
  const own = ++turn, place = byId("table"), memory = `table/${database()}`;
  if (place.dataset.database !== database()) {
    place.dataset.database = database();
    replace();
    fill(byId("catalog"));
  }
  /** @type {Entry | undefined} */
  let entry;
  try {
    const [all, user] = await Promise.all([entries(), request("/v1/user").then((response) => response.json())]);
    if (own !== turn) return;
    const find = (/** @type {string | undefined} */ wanted) => all.find((e) => e.name === wanted) ?? all.find((e) => e.name.toLowerCase() === wanted?.toLowerCase());
    entry = name === undefined ? find(kept(memory)) ?? find(place.dataset.name) ?? all[0] : find(name);
    list(all, entry);
    if (!entry) return replace(html("p", { class: "quiet" }, all.length ? `There is no table ${name}.` : "There are no tables yet. Create one in the SQL editor, or load a file with .import in the shell."));
    const table = await describe(entry), description = JSON.stringify([table, user.role]);
    if (own !== turn) return;
    place.dataset.name = table.name;
    keep(memory, table.name);
    if (location.hash === "#data") history.replaceState(null, "", tableLink(table.name).hash);
    if (open?.description !== description) {
      const counted = (/** @type {number} */ rows) => label(table, rows.toLocaleString("en"));
      const grid = new Grid(table, user.role !== "read", counted, () => show(place.dataset.name));
      replace(panel(table, grid));
      open = { grid, description };
    }
    await open.grid.refresh();
  } catch (error) {
    const created = entry && (await definitions(entry.name).catch(() => undefined)); // it explains a view that refers to a dropped table
    const again = html("button", { id: "refresh", type: "button", onclick: () => show(name) }, "Refresh");
    if (own !== turn) return;
    replace(html("div", { class: "tools" }, again), failure(/** @type {Error} */ (error)), created && source(created));
  }
}

/** @param {unknown[]} content */
function replace(...content) {
  open?.grid.close();
  open = undefined;
  refill(byId("table"), content);
}

/** @type {Map<string, HTMLElement>} the place for the number of rows of each table */
let labels = new Map();

/** @param {Entry} entry @param {string} rows */
function label({ name, kind }, rows) {
  const place = labels.get(name);
  if (place && kind !== "view") write(place, rows);
}

/** @param {Entry[]} all @param {Entry} [current] */
async function list(all, current) {
  const own = (labels = new Map(all.map((e) => [e.name, html("span", { class: "quiet" }, e.kind === "table" ? "" : e.kind)])));
  refill(byId("catalog"), all.map((entry) => {
    const link = tableLink(entry.name);
    set(link, { "aria-current": entry === current && "page", title: entry.name, "data-focus": entry.name });
    return html("li", {}, link, own.get(entry.name));
  }));
  byId("catalog").querySelector("[aria-current]")?.scrollIntoView({ block: "nearest", inline: "nearest" });
  const others = all.filter((e) => e.kind === "table" && e !== current);
  const counts = await sizes(others.map((e) => e.name), maxCounted + 1).catch(() => []); // the list is of use also without them
  if (own === labels) counts.forEach((rows, i) => label(others[i], Math.min(rows, maxCounted).toLocaleString("en") + (rows > maxCounted ? "+" : "")));
}

/** @param {Table} table @param {Grid} grid */
function panel(table, grid) {
  const parts = [grid.element, structure(table)];
  const choose = (/** @type {number} */ chosen) => parts.forEach((part, i) => {
    part.hidden = i !== chosen;
    buttons[i].ariaPressed = String(i === chosen);
  });
  const buttons = ["Rows", "Structure"].map((name, i) => html("button", { id: `show-${name.toLowerCase()}`, type: "button", onclick: () => choose(i) }, name));
  choose(0);
  const remark = table.kind === "view" ? "view" : !table.key.length ? "Its rows have no key, so only SQL can change them." : "";
  return [html("div", { class: "head" }, html("h2", {}, table.name, " ", html("span", { class: "quiet" }, remark)), html("div", { class: "choices" }, buttons)), parts];
}
