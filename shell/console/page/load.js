// @ts-check
// The table of the databases that have taken the most time.

import { byId, fill, html } from "./dom.js";

/** @typedef {{name: string, reads?: number, writes?: number, seconds?: number}} Database A node of an earlier release sends only the name. */

const maxRows = 10;

/** draw shows the load of the busiest databases, if there are several. @param {Database[]} databases */
export function draw(databases) {
  byId("show-load").hidden = databases.length < 2;
  const busiest = databases.toSorted((a, b) => (b.seconds ?? 0) - (a.seconds ?? 0)).slice(0, maxRows);
  fill(byId("busiest"), busiest.map((d) => html("tr", {}, html("td", {}, d.name),
    [d.reads, d.writes, d.seconds?.toFixed(3)].map((value) => html("td", { class: "integer" }, String(value ?? "–"))))));
}
