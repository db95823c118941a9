// @ts-check
// What a tab keeps of the work of its user for a reload, such as the draft and the history. It can contain secrets, so
// it ends with the token under which it was stored.

import { setToken, token } from "./api.js";
import * as switches from "./switches.js";

/** room is the number of characters that the values may take. The token and the sessions need the browser's rest. */
const room = 2_000_000;
const prefix = "rsqld-kept/";

/** @type {Map<string, string>} the values for which there is no room, and which a reload would lose */
const unsaved = new Map();
let ended = false;
let user = token(); // whose work the page shows when it is hidden

/** kept returns a value, or undefined. @param {string} name @returns {any} */
export function kept(name) {
  const text = unsaved.get(name) ?? sessionStorage.getItem(prefix + name);
  return text === null ? undefined : JSON.parse(text);
}

/** @param {string} name @param {unknown} value */
export function keep(name, value) {
  if (ended) return;
  const text = JSON.stringify(value);
  sessionStorage.removeItem(prefix + name);
  unsaved.delete(name);
  const used = Object.values(sessionStorage).reduce((sum, stored) => sum + stored.length, 0);
  if (used + text.length > room) unsaved.set(name, text);
  else sessionStorage.setItem(prefix + name, text);
}

/**
 * changeUser empties the storage of the tab, and loads the page again, so that nothing of the former user remains.
 * @param {string | null} next the token of the next user
 */
export function changeUser(next) {
  ended = true;
  unsaved.clear();
  sessionStorage.clear();
  setToken(next);
  switches.save();
  location.reload();
}

addEventListener("beforeunload", (event) => unsaved.size > 0 && event.preventDefault());
// The button Back can return to a page that the browser has kept from before a change of the user.
addEventListener("pagehide", () => (user = token()));
addEventListener("pageshow", (event) => event.persisted && user !== token() && location.reload());
