// @ts-check
// The warnings of `rsqld status`. The page has no rules of health of its own.

import { request } from "./api.js";
import { byId, fill, html } from "./dom.js";

/** @typedef {{node?: string, text: string, remedy: string}} Warning */

const pause = 2000, patience = 10_000; // milliseconds between two surveys, and for one

/** @type {Warning[] | undefined} */
let warnings;

/** count returns the number of warnings, or undefined before the first survey. */
export const count = () => warnings?.length;

/** show replaces the warnings. @param {Warning[] | undefined} found */
export function show(found) {
  if (JSON.stringify(found) === JSON.stringify(warnings)) return;
  warnings = found;
  fill(byId("problems"), found?.map((w) => html("li", {},
    html("strong", {}, w.node && `${w.node}: `, w.text),
    html("span", {}, w.remedy.split("`").map((part, i) => (i % 2 ? html("code", {}, part) : part))))));
}

/** follow shows the warnings until the signal. @param {AbortSignal} end @param {() => void} changed */
export async function follow(end, changed) {
  show(undefined);
  while (!end.aborted) {
    /** @type {Warning[]} */
    const found = await request("/v1/status", { signal: AbortSignal.any([end, AbortSignal.timeout(patience)]) })
      .then(async (response) => (await response.json()).warnings)
      .catch((error) => [{ text: `the health is unknown: ${error.message}`, remedy: "try `rsqld status`" }]);
    if (end.aborted) return;
    show(found);
    changed();
    await new Promise((resolve) => setTimeout(resolve, pause));
  }
}
