// @ts-check
// The texts of the editor that the user can recall: those that were run in a database, and drafts that were replaced.

import { database } from "./api.js";
import { byId, fill, html } from "./dom.js";
import { keep, kept } from "./kept.js";

const maxTexts = 50;
const maxCharacters = 500_000; // of all texts but the newest

const choice = /** @type {HTMLSelectElement} */ (byId("history"));
const name = () => `history/${database()}`;

/** @returns {string[]} the newest is first */
const past = () => kept(name()) ?? [];

/** remember makes a text the newest one. @param {string} sql */
export function remember(sql) {
  let characters = 0;
  const older = past().filter((text) => text !== sql && (characters += text.length) <= maxCharacters);
  keep(name(), [sql, ...older].slice(0, maxTexts));
  show();
}

/** rescue adds a draft that is about to be replaced, unless the history has it. @param {string} draft */
export function rescue(draft) {
  if (draft.trim() && !past().includes(draft)) remember(draft);
}

/** show lists the texts of the selected database. */
export function show() {
  const options = past().map((sql) => html("option", { value: sql }, sql.replace(/\s+/g, " ").slice(0, 80)));
  fill(choice, html("option", { value: "" }, "–"), options);
}

/** select marks a text in the list, or none if the list lacks it. @param {string} sql */
export function select(sql) {
  choice.selectedIndex = Math.max(0, [...choice.options].findIndex((option) => option.value === sql));
}
