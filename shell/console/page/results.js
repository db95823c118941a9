// Tables of results.

import { count, duration, fill, html, set } from "./dom.js";
import { exporter } from "./export.js";
import { hint } from "./hints.js";
import { compare, hexOf, isNumber, show } from "./value.js";

const shownRows = 500;

/**
 * table returns a result as a table that can be sorted and exported. If the page has only the first rows, the node does both:
 * again(order, options) executes the query once more, with an ORDER BY clause or without.
 */
export function table(result, again) {
  const body = html("tbody"), notice = html("div", { class: "notice" });
  let rows = result.rows, order = "";
  const whole = html("input", { type: "checkbox", onchange: () => draw() });
  /** @param {import("./value.js").Value} v @param {number} column */
  const cell = (v, column) => html("td", { class: v.type },
    whole.checked && v.type === "blob" ? `x'${hexOf(v.base64)}'` : show(v, result.types[column]));
  const draw = () => fill(body, rows.slice(0, shownRows).map((row) => html("tr", {}, row.map(cell))));
  body.style.setProperty("--columns", String(result.columns.length));
  const sort = async (column) => {
    const down = headers[column].getAttribute("aria-sort") === "ascending", wanted = `ORDER BY ${column + 1}${down ? " DESC" : ""}`;
    try {
      rows = result.cut ? (await again(`${wanted} LIMIT ${shownRows}`)).rows : result.rows.toSorted((a, b) => (down ? -1 : 1) * compare(a[column], b[column]));
    } catch (error) {
      return fill(notice, failure(error));
    }
    order = wanted;
    headers.forEach((h, i) => set(h, { "aria-sort": i === column && (down ? "descending" : "ascending") }));
    fill(notice);
    draw();
  };
  const source = async (receive, signal) => {
    const take = (row) => receive(row, result.columns);
    if (result.cut) await again(order, { receive: take, signal });
    else rows.forEach(take);
    return result.columns;
  };
  const headers = result.columns.map((name, i) =>
    html("th", { scope: "col", class: rows[0] && isNumber(rows[0][i]) ? "number" : null }, html("button", { type: "button", title: "Sort", onclick: () => sort(i) }, name)));
  draw();
  const amount = result.cut ? `More than ${count(rows.length, "row")}` : `${count(rows.length, "row")} in ${duration((result.ended - result.began) * 1000)}`;
  return html("div", { class: "result" },
    html("div", { class: "scroll", tabindex: 0, role: "group", "aria-label": "Rows" }, html("table", {}, html("thead", {}, html("tr", {}, headers)), body)),
    html("p", { class: "foot" },
      amount + (rows.length > shownRows ? `. The first ${shownRows} are shown; sorting and export use all.` : ""),
      html("label", { class: "whole" }, whole, " whole values"), exporter("result", source)), notice);
}

/** plan returns the rows of EXPLAIN QUERY PLAN as a tree. */
export function plan({ rows }) {
  if (!rows.length) return html("p", { class: "quiet" }, "This statement has no query plan. It was not executed.");
  const lists = { 0: html("ul", { class: "plan" }) };
  for (const [id, parent, , detail] of rows) {
    const list = html("ul");
    (lists[parent.value] ?? lists[0]).append(html("li", {}, show(detail), list));
    lists[id.value] = list;
  }
  for (const list of Object.values(lists)) if (!list.childElementCount) list.remove();
  return lists[0];
}

/** failure returns an error with its position in the statement, and a hint. @param {import("./session.js").Failure} error @param {string} [sql] */
export function failure(error, sql) {
  /** @type {HTMLElement[]} */
  const content = [html("p", {}, error.message)];
  if (sql && error.offset !== undefined) {
    const bytes = new TextEncoder().encode(sql), text = (from, to) => new TextDecoder().decode(bytes.slice(from, to));
    const before = text(0, error.offset), rest = text(error.offset);
    const word = rest.match(/^([\w$]+|.)/u)?.[0] ?? "";
    content.push(html("pre", { tabindex: 0, "aria-label": "Statement" }, before, html("mark", {}, word), rest.slice(word.length)));
  }
  const box = html("div", { class: "error", role: "alert" }, content);
  hint(error, sql).then((text) => text && box.append(html("p", { class: "hint" }, `Hint: ${text}`)));
  return box;
}
