// @ts-check
// The rows of a table, page by page. The node filters and sorts them.

import { count, fill, html, set, write } from "./dom.js";
import { exporter } from "./export.js";
import { describeFilters } from "./filter.js";
import { oneStop, refill, regain } from "./focus.js";
import { keep, kept } from "./kept.js";
import * as queries from "./queries.js";
import { failure } from "./results.js";
import { openRow } from "./row.js";
import { affinity, describe } from "./schema.js";
import { query } from "./statement.js";
import { show } from "./value.js";

/** @import { Place, Selection } from "./queries.js" */
/** @import { Column, Table, Term } from "./schema.js" */
/** @import { Value } from "./value.js" */
/**
 * @typedef {{key: string, filters: string[][], sort: Term | null, place: Place, offset: number}} Kept
 */

const pageRows = 100;
const typingTime = 250; // milliseconds after the last key before a filter applies
const filterHelp = "text   = 5   != 5   > 5   <= 5   null   not null";

/** @param {Value} value @param {Column} column */
function cell(value, column) {
  if (value.type === "blob") value = { ...value, base64: btoa(atob(value.base64).slice(0, queries.previewLength)) }; // whole elements of a vector
  const shown = show(value, column.type), long = value.type === "text" && [...shown].length > queries.previewLength;
  // The node has cut long values, so the size of a blob is not known.
  const text = value.type === "blob" ? shown.replace(/ \(.*/, "") : long ? `${[...shown].slice(0, -1).join("")}…` : shown;
  return html("td", { class: value.type }, text.replace(/\r\n|[\r\n]/g, "↵"));
}

/** keptName returns the name under which the tab keeps the grid of a table. @param {Table} table */
const keptName = ({ database, name }) => `grid/${JSON.stringify([database, name])}`;

/** Grid shows a selection of a table. A page begins after a row of its neighbor, so its cost does not depend on its number. */
export class Grid {
  /** @type {Selection} */
  #selection;
  /** @type {Place} */
  #place = {};
  #offset = 0; // the number of rows before the page
  #more = false; // rows follow the page
  /** @type {Value[][]} the values of the order, for each row of the page */
  #keys = [];
  /** @type {number | undefined} */
  #total;
  /** @type {{place: Place, offset: number} | undefined} the offset of a page, as it was counted with the total */
  #position;
  #removed = ""; // tells of filters that the table has lost
  #reading = new AbortController();
  #counting = new AbortController();
  #typing = 0;
  #mayWrite;
  #counted;
  #reread;

  #headers;
  #body = html("tbody");
  #scroll;
  #notice = html("div", { class: "notice" });
  #meaning = html("span", { id: "meaning", role: "status" });
  #range = html("span", { id: "range", role: "status" });
  #buttons = {
    first: this.#button("first", "«", () => this.#load({}, 0)),
    previous: this.#button("previous", "‹", () => this.#step(true)),
    next: this.#button("next", "›", () => this.#step(false)),
    last: this.#button("last", "»", () => this.#last()),
  };

  /**
   * @param {Table} table @param {boolean} mayWrite
   * @param {(rows: number) => void} counted receives the number of rows of the whole table
   * @param {() => Promise<void>} reread reads the structure again, and refreshes or replaces the grid
   */
  constructor(table, mayWrite, counted, reread) {
    this.#selection = { table, filters: new Map(), sort: null };
    this.#mayWrite = mayWrite && table.key.length > 0;
    this.#counted = counted;
    this.#reread = reread;
    this.#restore();
    oneStop(this.#body);
    this.#headers = table.columns.map((column) => html("th", { scope: "col", class: affinity(column) === "number" ? "number" : null },
      html("button", { type: "button", title: "Sort", onclick: () => this.#sort(column) }, column.name || '""')));
    const filters = table.columns.map((column) => {
      const input = html("input", {
        type: "search", size: 1, placeholder: "filter", title: filterHelp, "aria-label": `Filter ${column.name}`, autocapitalize: "off", spellcheck: "false",
        value: this.#selection.filters.get(column), oninput: () => this.#filter(column, input.value.trim()),
      });
      return html("td", {}, input);
    });
    const corner = table.key.length > 0 && html("td", { class: "open", rowspan: 2 });
    this.#scroll = html("div", { id: "grid", class: "scroll", tabindex: 0, role: "region", "aria-label": "Rows" },
      html("table", {}, html("thead", {}, html("tr", {}, corner, this.#headers), html("tr", { class: "filters" }, filters)), this.#body));
    this.element = html("div", { class: "rows" },
      html("div", { class: "tools" },
        this.#mayWrite && html("button", { id: "add", type: "button", class: "primary", onclick: () => this.#open(null) }, "Add row"),
        html("button", { id: "refresh", type: "button", onclick: reread }, "Refresh"), this.#meaning,
        exporter(table.name, (receive, signal) => this.#export(receive, signal))),
      this.#notice, this.#scroll,
      html("div", { class: "foot" }, this.#range, html("span", { class: "help" }, `Filters: ${filterHelp}`), html("span", { class: "pages" }, Object.values(this.#buttons))));
    this.#markOrder();
  }

  /** refresh reads the page again. */
  refresh() {
    this.#count();
    return this.#load(this.#place, this.#offset);
  }

  /** close cancels what the grid still reads. */
  close() {
    clearTimeout(this.#typing);
    this.#reading.abort();
    this.#counting.abort();
  }

  /** #keep stores the selection and the page for the next grid of this table, after a reload or a new structure. */
  #keep() {
    const { table, filters, sort } = this.#selection;
    keep(keptName(table), {
      key: JSON.stringify(table.key), sort, place: this.#place, offset: this.#offset,
      filters: [...filters].map(([column, typed]) => [column.name, typed]),
    });
  }

  /** #restore continues what #keep has stored, as far as the table still has the columns. */
  #restore() {
    const { table, filters } = this.#selection;
    /** @type {Kept | undefined} */
    const before = kept(keptName(table));
    if (!before) return;
    const find = (/** @type {string} */ name) => table.columns.find((column) => column.name === name);
    for (const [name, typed] of before.filters) {
      const column = find(name);
      if (column) filters.set(column, typed);
      else this.#removed += `The filter of ${name} was removed, because the table has no such column any more. `;
    }
    if (before.sort && !find(before.sort.name)) return;
    this.#selection.sort = before.sort;
    if (filters.size < before.filters.length || before.key !== JSON.stringify(table.key)) return;
    this.#place = before.place;
    this.#offset = before.offset;
  }

  /** @type {import("./export.js").Source} */
  async #export(receive, signal) {
    const table = await describe(this.#selection.table); // its key may have another name by now
    return (await query(queries.all({ ...this.#selection, table }), { receive, signal })).columns;
  }

  /** @param {string} name @param {string} sign @param {() => void} onclick */
  #button(name, sign, onclick) {
    return html("button", { id: name, type: "button", disabled: true, title: `The ${name} page`, "aria-label": `The ${name} page`, onclick }, sign);
  }

  /** #leave forgets the page, whose rows belong to another selection. */
  #leave() {
    [this.#place, this.#offset, this.#keys, this.#more] = [{}, 0, [], false];
    set(this.#scroll, { "aria-busy": true });
    this.#describe();
  }

  /** @param {Column} column @param {string} typed */
  #filter(column, typed) {
    if (typed) this.#selection.filters.set(column, typed);
    else this.#selection.filters.delete(column);
    this.#removed = "";
    this.close();
    this.#total = undefined;
    this.#leave();
    this.#typing = setTimeout(() => this.refresh(), typingTime);
  }

  /** #sort changes between ascending, descending and the order of the table. @param {Column} column */
  #sort({ name }) {
    const old = this.#selection.sort, same = old?.name === name;
    this.#selection.sort = same && old.descending ? null : { name, descending: same };
    this.#markOrder();
    this.#leave();
    this.#load({}, 0);
  }

  #markOrder() {
    const { table, sort } = this.#selection;
    const direction = sort?.descending ? "descending" : "ascending";
    table.columns.forEach(({ name }, i) => set(this.#headers[i], { "aria-sort": name === sort?.name && direction }));
  }

  /** @param {boolean} backward */
  #step(backward) {
    const after = this.#keys.at(backward ? 0 : -1), offset = backward ? Math.max(0, this.#offset - pageRows) : this.#offset + this.#keys.length;
    this.#load(after?.length && after.every((v) => v.type !== "large") ? { after, backward } : { skip: offset }, offset);
  }

  #last() {
    const offset = Math.max(0, (this.#total ?? 0) - pageRows);
    this.#load(this.#selection.table.key.length ? { backward: true } : { skip: offset }, offset);
  }

  /** @param {Place} place @param {number} offset @returns {Promise<void>} */
  async #load(place, offset) {
    this.#reading.abort();
    const { signal } = (this.#reading = new AbortController()), { columns } = this.#selection.table;
    set(this.#scroll, { "aria-busy": true });
    try {
      const { rows } = await query(queries.page(this.#selection, place, pageRows + 1), { signal });
      if (signal.aborted) return;
      const beyond = rows.splice(pageRows).length > 0;
      if (place.backward && !beyond) return this.#load({}, 0); // the first page is always full
      if (!rows.length && offset > 0) return this.#load(place.after ? { backward: true } : {}, place.after ? offset - pageRows : 0); // the rows were deleted
      if (place.backward) rows.reverse();
      if (place !== this.#place) this.#scroll.scrollTop = 0;
      this.#place = place;
      this.#offset = place.backward ? Math.max(1, offset) : offset; // others may have added rows before the page
      this.#more = place.backward ? Boolean(place.after) : beyond;
      this.#keys = rows.map((row) => row.slice(columns.length).map(queries.decode));
      refill(this.#body, rows.map((row, i) => this.#row(row.slice(0, columns.length), this.#keys[i], i)));
      fill(this.#notice);
    } catch (error) {
      if (signal.aborted) return;
      this.#keys = []; // the place stays, so that Refresh returns to it
      this.#more = false;
      refill(this.#body);
      fill(this.#notice, failure(/** @type {Error} */ (error)));
    }
    set(this.#scroll, { "aria-busy": false });
    this.#describe();
  }

  /**
   * #count reads all rows of the selection, so no page waits for it. It also finds the number of the page's first row,
   * because others may have added or deleted rows before it.
   * @returns {Promise<void>}
   */
  async #count() {
    this.#counting.abort();
    const { signal } = (this.#counting = new AbortController()), place = this.#place;
    // A count can take too long where a page does not. The grid then shows no total.
    const result = await query(queries.count(this.#selection, place), { signal }).catch(() => undefined);
    if (signal.aborted) return;
    const [total, beyond] = result?.rows[0].map((value) => Number(show(value))) ?? [];
    this.#total = result && total;
    const offset = place.backward ? Math.max(1, beyond - pageRows) : total - beyond;
    this.#position = result && place.after ? { place, offset } : undefined;
    if (this.#total !== undefined && !this.#selection.filters.size) this.#counted(this.#total);
    this.#describe();
    if (this.#position && place !== this.#place && this.#place.after) await this.#count(); // the page was turned
  }

  #describe() {
    const shown = this.#keys.length, total = this.#total, { first, previous, next, last } = this.#buttons;
    if (this.#position?.place === this.#place) this.#offset = this.#position.offset;
    if (shown && total !== undefined && this.#place.backward && !this.#more) this.#offset = Math.max(1, total - shown);
    const range = `${(this.#offset + 1).toLocaleString("en")}–${(this.#offset + shown).toLocaleString("en")}`;
    const none = this.#scroll.ariaBusy ? "Reading …" : this.#notice.querySelector(".error") ? "" : this.#selection.filters.size ? "No row matches the filters." : "There are no rows.";
    write(this.#range, !shown ? none : total === undefined ? `Rows ${range}` : `${range} of ${count(total, "row")}`);
    write(this.#meaning, this.#removed + describeFilters(this.#selection.filters));
    const isTurning = Object.values(this.#buttons).some((button) => button === document.activeElement);
    first.disabled = previous.disabled = this.#offset === 0;
    next.disabled = !this.#more;
    last.disabled = !this.#more || total === undefined;
    if (isTurning) regain([next, previous].find((button) => !button.disabled) ?? this.#scroll);
    this.#keep();
  }

  /** @param {Value[]} values @param {Value[]} order @param {number} index */
  #row(values, order, index) {
    const cells = values.map((value, i) => cell(value, this.#selection.table.columns[i]));
    if (!order.length) return html("tr", {}, cells);
    const open = () => this.#open(order.slice(-this.#selection.table.key.length));
    const attributes = { type: "button", tabindex: index ? -1 : 0, "data-focus": index, onclick: open };
    const button = html("button", attributes, this.#mayWrite ? "Edit" : "Open");
    return html("tr", { ondblclick: open }, html("td", { class: "open" }, button), cells);
  }

  /** @param {Value[] | null} key */
  async #open(key) {
    const done = await openRow(this.#selection.table, key, this.#mayWrite);
    if (!done) return;
    await this.#reread();
    document.querySelector(".rows > .notice")?.append(done); // it may belong to a new grid
  }
}
