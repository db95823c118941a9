// @ts-check
// The switch read-only and the level, which apply to all statements of the page. They belong to the tab, so neither a
// reload nor another user changes them.

import { byId } from "./dom.js";

const key = "rsqld-switches";
const box = /** @type {HTMLInputElement} */ (byId("readonly"));
const choice = /** @type {HTMLSelectElement} */ (byId("level"));

export const isReadOnly = () => box.checked;

export const level = () => choice.value;

/** save stores both for the next page of this tab. */
export const save = () => sessionStorage.setItem(key, JSON.stringify([box.checked, choice.value]));

/** showIn moves the switches to the view that is visible. @param {string} view */
export function showIn(view) {
  const place = byId(view === "data" ? "data-head" : "sql-head");
  if (!place.contains(box)) place.append(byId("switches"));
}

function restore() {
  const stored = sessionStorage.getItem(key);
  if (stored) [box.checked, choice.value] = JSON.parse(stored);
}

restore();
addEventListener("pageshow", restore);
byId("switches").addEventListener("change", save);
