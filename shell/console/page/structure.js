// @ts-check
// The columns, keys, indexes and CREATE statements of a table.

import { copyButton, html, tableLink } from "./dom.js";
import { colored } from "./words.js";

/** @import { Table } from "./schema.js" */

/** @param {string} title @param {string[]} headers @param {unknown[][]} rows */
const list = (title, headers, rows) => rows.length > 0 && [
  html("h3", {}, title),
  html("div", { class: "scroll", tabindex: 0, role: "region", "aria-label": title },
    html("table", {}, html("thead", {}, html("tr", {}, headers.map((name) => html("th", { scope: "col" }, name)))),
      html("tbody", {}, rows.map((row) => html("tr", {}, row.map((content) => html("td", {}, content))))))),
];

/** @param {(string | false | 0)[]} words */
const phrase = (...words) => words.filter(Boolean).join(", ");

/** source shows CREATE statements. @param {string[]} definitions */
export function source(definitions) {
  const sql = definitions.map((text) => `${text};`).join("\n");
  return [html("div", { class: "head" }, html("h3", {}, "Definition"), navigator.clipboard && copyButton(sql)), html("pre", { tabindex: 0 }, colored(sql))];
}

/** @param {Table} table */
export function structure({ columns, indexes, references, definitions }) {
  const parts = columns.filter((c) => c.primary).length;
  return html("div", { id: "structure" },
    list("Columns", ["name", "type", "constraints", "default"], columns.map((c) => [
      c.name, c.type, phrase(c.primary && (parts > 1 ? `primary key (${c.primary} of ${parts})` : "primary key"), c.notNull && "not null", c.generated && "generated"), c.initial])),
    list("Indexes", ["name", "columns", "kind"], indexes.map((i) => [
      i.name, i.terms.map((t) => t.name + (t.collation === "BINARY" ? "" : ` collate ${t.collation}`) + (t.descending ? " desc" : "")).join(", "),
      phrase(i.origin === "pk" ? "primary key" : i.unique && "unique", i.partial && "partial")])),
    list("Foreign keys", ["columns", "references", "on update", "on delete"], references.map((r) => [
      r.from.join(", "), [tableLink(r.table), r.to.length > 0 && ` (${r.to.join(", ")})`], r.onUpdate.toLowerCase(), r.onDelete.toLowerCase()])),
    source(definitions));
}
